#!/bin/sh
# A web server. Each request for /cgi-bin/work takes $CPU_MS of processor time, and gets the status $STATUS.
busybox mkdir -p /www/cgi-bin && cd /www || exit
echo healthy >index.html
cat >cgi-bin/work <<'END'
#!/bin/sh
while read -r nanoseconds _ </proc/self/schedstat && [ "$nanoseconds" -lt $((CPU_MS * 1000000)) ]; do :; done
printf 'Status: %s Done\r\nContent-Length: 5\r\nConnection: close\r\n\r\ndone\n' "$STATUS"
END
busybox chmod +x cgi-bin/work
trap exit TERM
busybox httpd -f -p 8080 &
wait

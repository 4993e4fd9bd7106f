FROM busybox:stable
COPY www /www
CMD ["busybox", "httpd", "-f", "-v", "-h", "/www"]

# Run `drydock dev` in this folder, open http://localhost:8000, and edit web/www/index.html.
name: notes

services:
  web:
    build: web
    init: true
    ports:
      - "8000:80"
    depends_on:
      store:
        condition: service_healthy
    develop:
      watch:
        - path: web/www
          action: sync
          target: /www

  # It declares no port. The web server finds it as store:9000.
  store:
    image: busybox:stable
    command: busybox httpd -f -p 9000 -h /notes
    init: true
    volumes:
      - notes:/notes
    healthcheck:
      test: busybox wget -qO- http://127.0.0.1:9000/first.txt
      interval: 5s
    depends_on:
      seed:
        condition: service_completed_successfully

  seed:
    image: busybox:stable
    command: sh -c 'echo "$$NOTE" > /notes/first.txt'
    environment:
      NOTE: ${NOTE:-Hello from the store}
    volumes:
      - notes:/notes

volumes:
  notes:

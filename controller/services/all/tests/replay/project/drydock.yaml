# The project of ../fronts.txt, with each setting that a cluster stores.
name: kiosk
cloudformation: stack.yaml
services:
  web:
    command: serve --verbose
    environment: { LOG_LEVEL: debug }
    count: 2
    memory: 256
    extra_hosts: ["debugger:192.0.2.1"]
users:
  ann: { email: ann@example.com, email_verified: true }
outside:
  allow: ["*.example.com"]

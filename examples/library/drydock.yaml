terraform: terraform
images:
  library-api: app
users:
  ann: { email: ann@example.com, name: Ann }
  bob: { email: bob@example.com, name: Bob }

# A changed file can break a resource in another file, so the hooks check the whole project. `args` names its folder or its files.
- id: drydock-check
  name: drydock check
  description: Says what would fail on AWS. Installs the released program.
  entry: drydock check
  args: [.]
  language: python
  files: \.(ya?ml|json|template|tf|tfvars|tftpl|tpl|tofu|hcl)$
  pass_filenames: false
  require_serial: true

- id: drydock-check-system
  name: drydock check
  description: Says what would fail on AWS. Uses the program that you have installed.
  entry: drydock check
  args: [.]
  language: system
  files: \.(ya?ml|json|template|tf|tfvars|tftpl|tpl|tofu|hcl)$
  pass_filenames: false
  require_serial: true

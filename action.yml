name: Drydock check
description: Says what in your ECS stack would fail on AWS, and whether a pull request will deploy. Needs no AWS credentials.
branding: { icon: anchor, color: blue }

inputs:
  paths:
    description: The project's folder, or its files, one on each line. With none, the action only installs the program.
    default: .
  working-directory:
    description: The checkout, if it isn't at the root of the workspace. The paths start there.
    default: .
  against:
    description: The branch, tag or commit that is deployed now. By default it is a pull request's base, and `none` checks no change.
    default: ""
  fail-on:
    description: The outcomes that fail the job, with commas between them, as for `drydock check --fail-on`. By default, every failure does.
    default: ""
  options:
    description: Further arguments of `drydock check`, one on each line, such as `--dismiss=no-route:PrivateRoutes`.
    default: ""
  version:
    description: The release to install. By default it is the version of this action.
    default: ""
  download-url:
    description: A folder with the release's files, if you keep a mirror.
    default: ""

outputs:
  sarif:
    description: The report as a SARIF file, for code scanning.
    value: ${{ steps.check.outputs.sarif }}
  markdown:
    description: The report as a Markdown file, for a comment.
    value: ${{ steps.check.outputs.markdown }}

# Values reach the scripts only as variables, so no input or branch name is ever read as a command.
runs:
  using: composite
  steps:
    - name: Install Drydock
      shell: bash
      env:
        VERSION: ${{ inputs.version }}
        DOWNLOAD_URL: ${{ inputs.download-url }}
      run: '"$GITHUB_ACTION_PATH/cli/package/action/install"'
    - name: Check the stack
      id: check
      working-directory: ${{ inputs.working-directory }}
      shell: bash
      env:
        PATHS: ${{ inputs.paths }}
        AGAINST: ${{ inputs.against }}
        FAIL_ON: ${{ inputs.fail-on }}
        OPTIONS: ${{ inputs.options }}
        BASE_COMMIT: ${{ github.event.pull_request.base.sha }}
        HEAD_COMMIT: ${{ github.event.pull_request.head.sha }}
      run: '"$GITHUB_ACTION_PATH/cli/package/action/check"'

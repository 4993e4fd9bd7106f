name: Test a deployment
description: Deploys to a cluster of its own with `drydock ci`, and fails if a service doesn't become healthy.

inputs:
  task-definitions:
    description: Files with task definitions, one a line.
    required: true
  services:
    description: Files with services, one a line.
    required: true
  images:
    description: New images, one a line, as CONTAINER=IMAGE. They are deployed once the services are healthy.
    default: ""
  start-images:
    description: Images that containers have from the start, in place of those in the files, one a line, as CONTAINER=IMAGE.
    default: ""
  variables:
    description: Variables for every container, in place of variables or secrets of that name, one a line, as NAME=VALUE.
    default: ""
  gets:
    description: Answers that every task must give, one a line, as SERVICE:PORT/PATH=STATUS.
    default: ""
  within:
    description: How long the services may take to become healthy, and again after a deployment.
    default: 3m
  healthy-after:
    description: How long a task must keep running to count as healthy.
    default: 2s
  runtime:
    description: docker, simulated, or auto.
    default: auto
  junit:
    description: A file for the checks as JUnit XML.
    default: ""
  program:
    description: The drydock program, if it isn't in the PATH.
    default: drydock

runs:
  using: composite
  steps:
    - shell: bash
      env:
        TASK_DEFINITIONS: ${{ inputs.task-definitions }}
        SERVICES: ${{ inputs.services }}
        IMAGES: ${{ inputs.images }}
        START_IMAGES: ${{ inputs.start-images }}
        VARIABLES: ${{ inputs.variables }}
        GETS: ${{ inputs.gets }}
        WITHIN: ${{ inputs.within }}
        HEALTHY_AFTER: ${{ inputs.healthy-after }}
        RUNTIME: ${{ inputs.runtime }}
        JUNIT: ${{ inputs.junit }}
        PROGRAM: ${{ inputs.program }}
      run: |
        arguments=("--within=$WITHIN" "--healthy-after=$HEALTHY_AFTER" "--runtime=$RUNTIME")
        each() {
          while IFS= read -r line; do
            if [ -n "$line" ]; then arguments+=("$1=$line"); fi
          done <<<"$2"
        }
        each --task-definition "$TASK_DEFINITIONS"
        each --service "$SERVICES"
        each --image "$IMAGES"
        each --start-image "$START_IMAGES"
        each --env "$VARIABLES"
        each --get "$GETS"
        each --junit "$JUNIT"
        "$PROGRAM" ci "${arguments[@]}"

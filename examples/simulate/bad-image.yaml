# A rolling deployment of an image that isn't there: the circuit breaker trips and rolls back.
title: A deployment with a bad image
until: 30m

instances:
  - { zone: us-east-1a, type: m5.large, count: 2 }
  - { zone: us-east-1b, type: m5.large, count: 2 }

images:
  - { image: "registry.example/web:*", pull: 2s-6s, start: 1s, ready_after: 12s-18s, stop: 1s-3s }
  - { image: "registry.example/web:2", pull_error: "manifest for registry.example/web:2 not found" }

services:
  - name: web
    task_definition: web-1.json
    desired_count: 8
    request:
      deploymentConfiguration:
        minimumHealthyPercent: 75
        maximumPercent: 150
        deploymentCircuitBreaker: { enable: true, rollback: true }

requests:
  - { service: web, a_second: 800, takes: 80ms }

events:
  - { at: 2m, deploy: { service: web, task_definition: web-2.json } }

expect:
  - deployment: { service: web, number: 2, rollout_state: FAILED, status: ROLLBACK_SUCCESSFUL, by: 15m }
  - running_never_below: { service: web, count: 6 }
  - healthy_never_below_minimum: { service: web }
  - requests_failed_at_most: { service: web, count: 0 }
  - event: { service: web, text: "rolling back to deployment", by: 15m }
  - unsteady_at_most: { service: web, time: 1m }
  - steady: { service: web, at: 20m }
  - cost_below: { dollars: $0.20, on: EC2 }

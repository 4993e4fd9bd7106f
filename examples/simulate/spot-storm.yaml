# Five of six Spot instances get their notice within a minute, and go two minutes later. What is left holds half of the
# tasks; the others wait until new Spot instances come.
title: A Spot storm
until: 30m

instances:
  - { name: on-demand, zone: us-east-1a, type: m5.large, count: 2 }
  - { name: spot-a, zone: us-east-1a, type: m5.large, count: 3, spot: true, price_an_hour: $0.035 }
  - { name: spot-b, zone: us-east-1b, type: m5.large, count: 3, spot: true, price_an_hour: $0.035 }

images:
  - { image: "registry.example/web:*", pull: 2s-6s, start: 1s, ready_after: 12s-18s, stop: 1s-3s }

services:
  - name: web
    task_definition: web-1.json
    desired_count: 48
    request:
      placementStrategy: [{ type: spread, field: instanceId }]
      deploymentConfiguration: { minimumHealthyPercent: 50, maximumPercent: 150 }

events:
  - { at: 2m, reclaim_spot: { zone: us-east-1a, replaced_after: 6m } }
  - { at: 3m, reclaim_spot: { zone: us-east-1b, count: 2, replaced_after: 6m } }

expect:
  - running_never_below: { service: web, count: 24 }
  - no_task_on: { group: spot-a, from: 4m30s, until: 7m }
  - event: { service: web, text: unable to place a task, by: 10m }
  - unsteady_at_most: { service: web, time: 10m }
  - steady: { service: web, at: 20m }
  - cost_below: { dollars: $0.25, on: EC2 }

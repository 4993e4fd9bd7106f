# The load grows tenfold within five minutes. The fleet grows too late: tasks wait for it.
title: A scale-out of ten times
until: 30m

instances:
  - { zone: us-east-1a, type: c5.xlarge, count: 2 }
  - { zone: us-east-1b, type: c5.xlarge, count: 2 }

images:
  - { image: "registry.example/web:*", pull: 2s-6s, start: 1s, ready_after: 12s-18s, stop: 1s-3s }

services:
  - { name: web, task_definition: web-1.json, desired_count: 8 }

load:
  - service: web
    a_task_takes: 100
    least: 8
    most: 100
    every: 30s
    points:
      - { at: 2m, load: 800 }
      - { at: 7m, load: 8000 }

events:
  - { at: 9m, add: { zone: us-east-1a, type: c5.xlarge, count: 3 } }
  - { at: 9m, add: { zone: us-east-1b, type: c5.xlarge, count: 3 } }

expect:
  - event: { service: web, text: unable to place a task }
  - running_never_below: { service: web, count: 8 }
  - running_never_below: { service: web, count: 80, from: 12m }
  - unsteady_at_most: { service: web, time: 5m }
  - steady: { service: web, at: 15m }
  - cost_below: { dollars: $0.60, on: FARGATE }

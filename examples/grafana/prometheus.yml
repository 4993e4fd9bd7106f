# Scrapes the three controllers of `drydock up`.
global:
  scrape_interval: 15s
scrape_configs:
  - job_name: drydock
    static_configs:
      - targets: ["127.0.0.1:4566", "127.0.0.1:4576", "127.0.0.1:4586"]

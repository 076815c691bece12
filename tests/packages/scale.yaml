# Values that switch on every option of the chart.
name: tester
workers: { count: 3, sharedCache: downloads }
queue: { url: "postgresql://quorate@db.example/queue", ownAuthority: true }
frontEnds:
  count: 2
  origin: quorate.example/log
  postgres: postgresql://quorate@db.example/quorate
  bucket: s3://quorate/log
  endpoint: https://s3.example
  accessKeyId: quorate
  ownAuthority: true
  sections: |
    [limits]
    connections_max = 512

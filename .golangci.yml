version: "2"

run:
  build-tags: [disable_pgv, bench, browser]

linters:
  default: none
  enable:
    - errorlint
    - forbidigo
    - funlen
    - govet
    - ineffassign
    - nolintlint
    - revive
    - staticcheck
    - unparam
    - unused
    - usetesting
  settings:
    funlen:
      lines: 60
      statements: 45
      ignore-comments: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: an actor that sleeps is a dead mailbox; send yourself a message later
        - pattern: ^fmt\.Print.*$
          msg: log through the actor's zap logger
        - pattern: \.SendRepeatedly$
          msg: re-arm a timer from the handler
        - pattern: \.(RequestFuture|PoisonFuture|ReenterAfter|SetReceiveTimeout)$
          msg: see actors/lib/actorkit/ask for what is used instead
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: error-strings
        - name: receiver-naming
  exclusions:
    generated: lax
    rules:
      - path: _test\.go|actors/lib/actorkit/actortest/
        linters: [forbidigo, funlen]
      - path: messages/protocols\.go # one comment describes each group of types
        linters: [revive]
        text: comment on exported type
      - path: messages/protocols\.go # the field provides a method that only type constraints use
        linters: [unused]
        source: ToSelf
      - path: cmd/
        linters: [forbidigo]
      - linters: [staticcheck, revive]
        text: 'ST1005|error strings should not be capitalized'
        # Clients match some of Consul's texts, capitals and all.

formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/actor-consul/consul]

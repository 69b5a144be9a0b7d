# These hooks use the tools that `bin/primetime test` installs, so pre-commit itself downloads nothing.
repos:
  - repo: local
    hooks:
      - id: checks
        name: lint, format and types
        entry: .ci/run --lint
        language: system
        types_or: [python, pyi, shell, lua, jinja]
        pass_filenames: false
      - id: unit
        name: unit tests
        entry: .ci/run --group unit
        language: system
        pass_filenames: false
        stages: [pre-push]

# The manual as a site with search: `mkdocs build --strict`. The navigation comes from docs/README.md.
site_name: primetime
use_directory_urls: false
hooks: [mkdocs_hooks.py]
plugins: [search]
extra_css: [site.css]  # from mkdocs_hooks.py
theme:
  name: mkdocs
  highlightjs: false  # it would load from another site
  navigation_depth: 2
exclude_docs: |
  __pycache__/
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

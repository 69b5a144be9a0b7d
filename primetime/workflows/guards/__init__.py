"""The guard: `situation` reads, `rules` turn that reading into objections, and `core.objections` acts on them."""

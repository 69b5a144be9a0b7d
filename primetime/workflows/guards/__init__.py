"""The guards of every change: `changing` locks, `situation` reads, and `rules` turn that reading into objections."""

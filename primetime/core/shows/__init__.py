"""Facts of shows that hosts and the control machine share."""

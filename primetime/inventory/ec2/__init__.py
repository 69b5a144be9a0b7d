"""A topology's resources and live hosts on EC2."""

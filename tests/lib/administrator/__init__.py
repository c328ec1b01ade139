"""The random administrator: the machines, the model that judges each step, and the actions."""

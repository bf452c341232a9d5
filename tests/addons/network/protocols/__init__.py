"""Textbook protocols. Each broken twin is a subclass or a base class of its protocol."""

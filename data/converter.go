package data

import "convoy/data/internal/unread"

// Converter returns a Python program that converts sets in other formats to one of Formats.
func Converter() string { return unread.Converter }

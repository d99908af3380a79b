package data

import "convoy/internal/data/rules"

// Converter returns a Python program that converts sets in other formats to one of Formats.
func Converter() string { return rules.ConverterScript }

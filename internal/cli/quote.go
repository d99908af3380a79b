package cli

import "convoy/internal/system/platform"

// Command quotes the words of a command for the user's shell, so that a command in a message
// works when it is pasted.
func Command(words ...string) string { return platform.Command(words...) }

// Operand returns a path that no command takes for a flag.
func Operand(path string) string { return platform.Operand(path) }

// Quote quotes one word for the user's shell.
func Quote(word string) string { return platform.Quote(word) }

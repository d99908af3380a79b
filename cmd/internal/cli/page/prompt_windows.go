package page

// startedByPrompt returns false: a console does not tell a typed command from one in a script.
func startedByPrompt() bool { return false }

package web

import (
	"regexp"
	"strings"
)

// The code that a page calls words its remedies for the command line or for Go. This file fits them to the page.

var (
	flagPattern = regexp.MustCompile(`(^|[\s` + "`" + `])--[a-z]`)
	goCall      = regexp.MustCompile(`,? or call \S+ in Go`)
	// formFlags are the flags that stand for one key of a job file, with their values if a remedy has them.
	formFlags = []struct {
		flag *regexp.Regexp
		key  string
	}{
		{regexp.MustCompile(`--set ([\w.]+)=(\S+)`), "$1: $2"},
		{regexp.MustCompile(`--pretrained=(\w+)`), "model.pretrained: $1"},
		{regexp.MustCompile(`--(folds|validation) ([\d.]+|none|auto)\b`), "data.$1: $2"},
		{regexp.MustCompile(`--(folds|validation)\b`), "data.$1"},
		{regexp.MustCompile(`--(epochs|batch|effort) (\d+)\b`), "$1: $2"},
		{regexp.MustCompile(`--(epochs|batch|effort)\b`), "$1"},
	}
)

// adviceForForm names the keys of a job file in place of flags, and says where the other flags belong.
func adviceForForm(message string) string {
	message = goCall.ReplaceAllString(message, "")
	if strings.Contains(message, "`coordinator ") { // the flags are those of that command
		return message
	}
	for _, f := range formFlags {
		message = f.flag.ReplaceAllString(message, f.key)
	}
	if flagPattern.MatchString(message) {
		message += ". The form has no such options: they are those of `coordinator job submit`"
	}
	return message
}

// adviceForPhoto replaces a remedy that needs a flag by the command that has the flag.
func adviceForPhoto(message, command string) string {
	flag := flagPattern.FindStringIndex(message)
	if flag == nil {
		return message
	}
	cause, _, found := strings.CutLast(message[:flag[0]+1], ": ")
	if !found {
		cause = message
	}
	return cause + ". This page reads a photo only like the training images: choose such a file, or run `" + command + "`, which says how to read this one"
}

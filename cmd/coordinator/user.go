package main

import (
	"os"
	"os/user"
)

// userName is the owner of the jobs that this process submits.
func userName() string {
	if name := os.Getenv("CONVOY_USER"); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return ""
}

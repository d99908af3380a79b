package cli

import (
	"os"
	"os/user"
)

// UserName is the owner of the jobs that this process submits.
func UserName() string {
	if name := os.Getenv("CONVOY_USER"); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return ""
}

package testenv

import (
	"errors"
	"fmt"
	"os"
)

// WithOwnConfig calls run, such as testing.M.Run, with an empty configuration folder, and returns its
// exit code. So tests and the programs that they start neither use the user's login nor create keys in
// the user's home.
func WithOwnConfig(run func() int) int {
	code := 1
	dir, err := os.MkdirTemp("", "convoy-config-")
	if err == nil {
		if err = os.Setenv("CONVOY_CONFIG", dir); err == nil { // keys.ConfigVariable, which is in a higher layer
			code = run()
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

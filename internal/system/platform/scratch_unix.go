//go:build unix

package platform

import (
	"errors"
	"os"
)

// Scratch creates a file in dir that vanishes when it is closed or the process ends.
func Scratch(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, TempPrefix+"*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

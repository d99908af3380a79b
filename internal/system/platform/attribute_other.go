//go:build !linux && !darwin

package platform

import (
	"errors"
	"os"
)

// SetAttribute fails: this system has no extended attributes.
func SetAttribute(*os.File, string, string) error { return errors.ErrUnsupported }

// Attribute returns "".
func Attribute(string, string) string { return "" }

package cli

import (
	"errors"
)

// Algorithm is the --algorithm flag.
type Algorithm string

func (a *Algorithm) String() string { return string(*a) }
func (a *Algorithm) Type() string   { return "name" }
func (a *Algorithm) Set(s string) error {
	if s != "auto" && s != "direct" {
		return errors.New("want auto or direct")
	}
	*a = Algorithm(s)
	return nil
}
func (a *Algorithm) Direct() bool { return *a == "direct" }

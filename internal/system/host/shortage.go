package host

import "fmt"

// programBytes is about what a command needs before it has read anything.
const programBytes = 32 << 20

// Shortage is the error of work that does not fit into the memory of this process.
type Shortage struct {
	What       string // a noun in the singular
	Need, Have int64  // bytes
	Remedy     string // besides more memory; may be empty
}

func (s Shortage) Error() string {
	remedy := ""
	if s.Remedy != "" {
		remedy = s.Remedy + ", or "
	}
	need, have := BytesApart(s.Need, s.Have)
	return fmt.Sprintf("%s needs about %s of memory, and this process has %s: %sgive the process more (its container's limit, GOMEMLIMIT, or a larger machine)",
		s.What, need, have, remedy)
}

// Afford returns a Shortage if a command cannot take this many bytes.
func Afford(what string, bytes int64, remedy string) error {
	if have := Memory(); bytes > have-programBytes {
		return Shortage{what, bytes + programBytes, have, remedy}
	}
	return nil
}

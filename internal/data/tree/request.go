package tree

import "convoy/internal/data/dataset"

// Request is what a format's reader gets.
type Request struct {
	dataset.Options
	Name  string // the user's name for the set
	Spool *Spool
}

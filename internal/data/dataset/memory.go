package dataset

import (
	"fmt"

	"convoy/internal/system/host"
)

// SmallBytes returns how many bytes of pixels a command holds without counting
// them.
var SmallBytes = func() int64 { return min(64<<20, host.Memory()/16) }

// These are about the bytes of memory that an example needs while its set is
// read, without its pixels.
const (
	LabelBytes = 64
	RowBytes   = 128 // in a table
	FileBytes  = 512 // in a folder
)

// AffordExamples returns an error if the list of n examples does not fit into
// memory.
func AffordExamples(n, each int) error {
	return host.Afford(fmt.Sprintf("the list of %d examples", n), int64(n)*int64(each), "import the set on another machine with `coordinator data import`")
}

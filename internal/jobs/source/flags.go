package source

import (
	"context"

	"github.com/spf13/cobra"

	"convoy/data"
)

// DataChoice has the flags that name a data set for a trained network.
type DataChoice struct{ Name, Dir string }

func (d *DataChoice) Flags(c *cobra.Command, unset string) {
	c.Flags().StringVar(&d.Name, "data", "", "data set by name, or its folder (default "+unset+")")
	c.Flags().StringVar(&d.Dir, "data-dir", "", "folder that holds the data set's files")
}

// Open opens the data set that the flags name, nil if they name none.
func (d *DataChoice) Open() (*data.Set, error) {
	if *d == (DataChoice{}) {
		return nil, nil
	}
	return OpenNamed(context.Background(), d.Name, d.Dir)
}

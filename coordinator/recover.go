package coordinator

import (
	"errors"
	"fmt"
	"os"

	"convoy/ps"
)

// Remains opens the data folder of a stopped coordinator and calls do with what it has of
// its cluster. It locks the folder for that time.
func Remains(dir string, do func(*ps.Remains) error) (err error) {
	if _, err := os.Stat(dir); err != nil {
		return fmt.Errorf("data folder: %w: name the folder that `coordinator serve` had as --store", err)
	}
	unlock, err := lockFolder(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	r, err := ps.OpenRemains(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	return do(r)
}

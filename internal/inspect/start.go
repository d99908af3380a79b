package inspect

import (
	"fmt"

	"convoy/data"
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/job"
)

// Start returns the weights or the state that a run started from. dir is the
// run's folder or a folder in it.
func Start(dir string, from job.Start) (*data.Blob, error) {
	sum, err := digest.Parse(from.Manifest)
	if err != nil {
		return nil, err
	}
	store, m, err := storeAround(dir, sum)
	if err == nil && m == nil {
		err = fmt.Errorf("it is not in the folder of the run around %s: name that folder, as `coordinator train` made it", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("state %s to start from: %w", from.State, err)
	}
	return state.StoredBlob(store, from)
}

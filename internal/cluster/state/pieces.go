package state

import (
	"convoy/data"
	"convoy/job"
	"convoy/optim"
)

// PiecesName is data.BlobName.
const PiecesName = data.BlobName

// Pieces is ToBlob for callers that still hold a data.Set.
func Pieces(s *optim.State) (*data.Set, error) {
	blob, err := ToBlob(s)
	if err != nil {
		return nil, err
	}
	return blob.AsSet(), nil
}

// Start is Load for callers that still hold a data.Set.
func Start(r job.Recipe, pieces *data.Set, initial *optim.State) error {
	return Load(r, pieces.AsBlob(), initial)
}

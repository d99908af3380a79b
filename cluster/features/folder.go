package features

import (
	"hash/maphash"

	"convoy/digest"
	"convoy/internal/numeric/floats"
)

// A Folder gives a client direct access to the feature files of a Cache. So a job can reuse the features
// that the client computed while it prepared the job. A Folder reports no errors: features that cannot be
// read or written are computed again.
type Folder struct {
	store     diskStore
	sessionID uint64 // a random part of the file names, so that each file has only one writer
}

// clientWriterName takes the place of a worker's name in the names of the feature files that a client writes.
const clientWriterName = "client"

// OpenFolder opens the feature files in dir, which need not exist yet. If dir is empty it returns nil, which
// is a valid Folder that stores nothing.
func OpenFolder(dir string) *Folder {
	if dir == "" {
		return nil
	}
	f := &Folder{diskStore(dir), maphash.String(maphash.MakeSeed(), "")}
	_ = f.store.evictToLimit(MaxBytes) // if eviction fails, the next job tries again
	return f
}

// Get calls found with the index and the features of each image that has features stored under key. count is
// the number of floats per image.
func (f *Folder) Get(key digest.Sum, count int, images []digest.Sum, found func(index int, values []float32)) {
	if f == nil {
		return
	}
	wanted := make(map[digest.Sum]bool, len(images))
	for _, image := range images {
		wanted[image] = true
	}
	positions := f.store.findRecords(key, count, wanted)
	var from recordReader
	defer from.close()
	for i, image := range images {
		at, stored := positions[image]
		if !stored {
			continue
		}
		if values, err := floats.View(from.readFeatures(at, image, count)); err == nil && len(values) == count {
			found(i, values)
		}
	}
}

// Put stores values[i] as the features of images[i], under a key that identifies the frozen layers.
func (f *Folder) Put(key digest.Sum, images []digest.Sum, values [][]float32) {
	if f == nil {
		return
	}
	var records []byte
	for i, image := range images {
		records = appendRecord(records, image, floats.Bytes(values[i]))
	}
	_, _ = appendToFile(f.store.filePath(key, clientWriterName, f.sessionID), records) // readers skip a partly written record, because it fails its checksum
}

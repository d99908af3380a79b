package features

import (
	"hash/maphash"

	"convoy/digest"
	"convoy/internal/numeric/floats"
)

// A Folder gives a client direct access to the files of a Cache. Features that the client has computed while
// it prepared a job then serve that job. It never fails: features that cannot be read or written are computed again.
type Folder struct {
	store   store
	session uint64 // random, so that each file has one writer
}

// clientAuthor takes the place of a worker's name in the names of a Folder's files.
const clientAuthor = "client"

// OpenFolder returns the Folder in dir, which need not exist yet. For "" it returns nil, which stores nothing.
func OpenFolder(dir string) *Folder {
	if dir == "" {
		return nil
	}
	f := &Folder{store(dir), maphash.String(maphash.MakeSeed(), "")}
	_ = f.store.trim(MaxBytes) // the next job tries again
	return f
}

// Get calls found for each image whose features are stored under a key. Each image has count values.
func (f *Folder) Get(key digest.Sum, count int, images []digest.Sum, found func(index int, values []float32)) {
	if f == nil {
		return
	}
	wanted := make(map[digest.Sum]bool, len(images))
	for _, image := range images {
		wanted[image] = true
	}
	positions := f.store.find(key, count, wanted)
	var from reader
	defer from.close()
	for i, image := range images {
		at, stored := positions[image]
		if !stored {
			continue
		}
		if values, err := floats.View(from.read(at, image, count)); err == nil && len(values) == count {
			found(i, values)
		}
	}
}

// Put stores the features of some images under a key.
func (f *Folder) Put(key digest.Sum, images []digest.Sum, values [][]float32) {
	if f == nil {
		return
	}
	var records []byte
	for i, image := range images {
		records = appendRecord(records, image, floats.Bytes(values[i]))
	}
	_, _ = write(f.store.path(key, clientAuthor, f.session), records) // a torn record fails its checksum
}

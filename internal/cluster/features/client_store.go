package features

import (
	"hash/maphash"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/numeric/floats"
)

// A ClientStore gives a client direct access to the feature files of a Cache. So a
// job can reuse the features that the client computed while it prepared the
// job. The methods report no errors: features that cannot be read or written
// are computed again.
type ClientStore struct {
	store diskStore
	// fileNameNonce is a random part of the names of the feature files that this
	// client writes, so that each file has only one writer.
	fileNameNonce uint64
}

// clientWriterName takes the place of a worker's name in the names of the feature files that a client writes.
const clientWriterName = "client"

// OpenClientStore opens the feature files in dir, which need not exist yet. If dir
// is empty it returns nil, which is a valid store that keeps nothing.
func OpenClientStore(dir string) *ClientStore {
	if dir == "" {
		return nil
	}
	f := &ClientStore{diskStore(dir), maphash.String(maphash.MakeSeed(), "")}
	// if deleting old feature files fails, the next job tries again
	_ = f.store.evictToLimit(MaxStoreBytes)
	return f
}

// ImageDigests returns the digest of each stored image in some shards of a set, by which the feature files know it.
func ImageDigests(set *core.Set, shards []core.Shard) (all []digest.Sum, _ error) {
	for _, shard := range shards {
		content, err := set.Shard(shard)
		if err != nil {
			return nil, err
		}
		examples, err := core.ExamplesIn(content)
		if err != nil {
			return nil, err
		}
		for _, e := range examples {
			all = append(all, e.Sum)
		}
	}
	return all, nil
}

// LoadFeatures calls found with the index and the features of each image that has
// features stored under key, the hash that identifies the frozen layers.
func (f *ClientStore) LoadFeatures(key digest.Sum, floatsPerImage int, images []digest.Sum, found func(index int, values []float32)) {
	if f == nil {
		return
	}
	wanted := make(map[digest.Sum]bool, len(images))
	for _, image := range images {
		wanted[image] = true
	}
	positions := f.store.findRecords(key, floatsPerImage, wanted)
	var from recordReader
	defer from.close()
	for i, image := range images {
		at, stored := positions[image]
		if !stored {
			continue
		}
		if values, err := floats.View(from.readFeatures(at, image, floatsPerImage)); err == nil && len(values) == floatsPerImage {
			found(i, values)
		}
	}
}

// StoreFeatures stores values[i] as the features of images[i], under a key that identifies the frozen layers.
func (f *ClientStore) StoreFeatures(key digest.Sum, images []digest.Sum, values [][]float32) {
	if f == nil {
		return
	}
	var records []byte
	for i, image := range images {
		records = appendRecord(records, image, floats.Bytes(values[i]))
	}
	_, _ = appendToFile(f.store.filePath(key, clientWriterName, f.fileNameNonce), records) // readers skip a partly written record, because it fails its checksum
}

package ps

import (
	"slices"
	"sync"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/job"
)

// maxCachedClassNames limits the number of entries in a classNameCache, and so
// its memory. A full cache is cleared.
const maxCachedClassNames = 1 << 16

// classNameCache caches the names of the dataset classes that job statuses have
// mentioned. So a dataset's manifest, which can have megabytes, is read at most
// once for each evaluation and not for every status request. The cache is safe
// for concurrent use.
type classNameCache struct {
	// dataStoreDir is the folder in which this replica stores datasets and
	// their manifests.
	dataStoreDir string

	mu sync.Mutex
	// namesByClass maps a dataset and a class index to the class's name, or to
	// "" if the manifest gives the class no name. mu guards it.
	namesByClass map[classNameKey]string
}

// classNameKey identifies one class of one dataset in a classNameCache.
type classNameKey struct {
	manifestDigest string
	classIndex     uint32
}

// lookup returns the names of the given classes of a dataset, by class index.
// It omits classes that have no name. While this replica lacks the dataset's
// manifest, it omits all classes that are not cached.
func (c *classNameCache) lookup(dataset job.Data, classes []uint32) (names map[uint32]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	unknown := func(class uint32) bool { _, ok := c.namesByClass[classNameKey{dataset.Manifest, class}]; return !ok }
	if slices.ContainsFunc(classes, unknown) {
		c.loadFromManifest(dataset, classes)
	}
	for _, class := range classes {
		if name := c.namesByClass[classNameKey{dataset.Manifest, class}]; name != "" {
			if names == nil {
				names = map[uint32]string{}
			}
			names[class] = name
		}
	}
	return names
}

func (c *classNameCache) loadFromManifest(dataset job.Data, classes []uint32) {
	m, err := readDatasetManifest(c.dataStoreDir, dataset)
	if err != nil {
		return // the dataset was deleted, or is still being downloaded
	}
	if c.namesByClass == nil || len(c.namesByClass) >= maxCachedClassNames {
		c.namesByClass = map[classNameKey]string{}
	}
	for _, class := range classes {
		name := ""
		if int(class) < len(m.ClassNames) {
			name = m.ClassNames[class]
		}
		c.namesByClass[classNameKey{dataset.Manifest, class}] = name
	}
}

// readDatasetManifest reads the manifest of a job's dataset from the data store
// in the folder dir.
func readDatasetManifest(dir string, dataset job.Data) (core.Manifest, error) {
	if core.Builtin(dataset.Name) {
		return core.Digits().Manifest, nil
	}
	sum, err := digest.Parse(dataset.Manifest)
	if err != nil {
		return core.Manifest{}, err
	}
	store, err := core.OpenStore(dir)
	if err != nil {
		return core.Manifest{}, err
	}
	return store.Manifest(sum)
}

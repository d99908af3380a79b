package ps

import (
	"slices"
	"sync"

	"convoy/data/core"
	"convoy/digest"
	"convoy/job"
)

// maxCachedClassNames bounds the names that a replica remembers.
const maxCachedClassNames = 1 << 16

// classNameCache remembers the names of the classes that statuses have mentioned. So a manifest, which
// can have megabytes, is read at most once for each evaluation.
type classNameCache struct {
	dataStoreDir string // the data store's folder

	mu           sync.Mutex
	namesByClass map[classNameKey]string // "" for a class without a name
}

type classNameKey struct {
	manifestDigest string
	classIndex     uint32
}

// lookup returns the names of some classes of a data set. It leaves out those without a name, and all
// while this replica lacks the manifest.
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
		return // the set was deleted, or is still being fetched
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

// readDatasetManifest reads the manifest of a job's data set from the store in dir.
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

package ps

import (
	"slices"
	"sync"

	"convoy/data/core"
	"convoy/digest"
	"convoy/job"
)

// maxClassNames bounds the names that a replica remembers.
const maxClassNames = 1 << 16

// classNames remembers the names of the classes that statuses have mentioned. So a manifest, which
// can have megabytes, is read at most once for each evaluation.
type classNames struct {
	dir string // the data store's folder

	mu    sync.Mutex
	known map[namedClass]string // "" for a class without a name
}

type namedClass struct {
	manifest string
	class    uint32
}

// of returns the names of some classes of a data set. It leaves out those without a name, and all
// while this replica lacks the manifest.
func (c *classNames) of(set job.Data, classes []uint32) (names map[uint32]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	unknown := func(class uint32) bool { _, ok := c.known[namedClass{set.Manifest, class}]; return !ok }
	if slices.ContainsFunc(classes, unknown) {
		c.learn(set, classes)
	}
	for _, class := range classes {
		if name := c.known[namedClass{set.Manifest, class}]; name != "" {
			if names == nil {
				names = map[uint32]string{}
			}
			names[class] = name
		}
	}
	return names
}

func (c *classNames) learn(set job.Data, classes []uint32) {
	m, err := manifestIn(c.dir, set)
	if err != nil {
		return // the set was deleted, or is still being fetched
	}
	if c.known == nil || len(c.known) >= maxClassNames {
		c.known = map[namedClass]string{}
	}
	for _, class := range classes {
		name := ""
		if int(class) < len(m.ClassNames) {
			name = m.ClassNames[class]
		}
		c.known[namedClass{set.Manifest, class}] = name
	}
}

// manifestIn reads the manifest of a job's data set from the store in dir.
func manifestIn(dir string, set job.Data) (core.Manifest, error) {
	if core.Builtin(set.Name) {
		return core.Digits().Manifest, nil
	}
	sum, err := digest.Parse(set.Manifest)
	if err != nil {
		return core.Manifest{}, err
	}
	store, err := core.OpenStore(dir)
	if err != nil {
		return core.Manifest{}, err
	}
	return store.Manifest(sum)
}

//go:build long

package resolutions

import (
	"path/filepath"
	"testing"
)

// A workspace is the working directory of the test, with the data sets, weights and runs that the seeds
// name by relative paths. Each of these fixtures is made when a seed first needs it.
type workspace struct {
	t    *testing.T
	root string
	made map[string]bool // has the paths of the fixtures that exist
}

// newWorkspace changes the working directory, the environment and the list of named models until the test ends.
func newWorkspace(t *testing.T) *workspace {
	root, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	t.Chdir(root)
	t.Setenv("HF_HUB_CACHE", filepath.Join(root, hubCache))
	t.Setenv("HF_HUB_OFFLINE", "1")
	installModels(t)
	return &workspace{t: t, root: root, made: map[string]bool{}}
}

// fixture calls create unless it has been called for this path before. It returns the path.
func (w *workspace) fixture(path string, create func()) string {
	if !w.made[path] {
		w.made[path] = true
		create()
	}
	return path
}

// resolve draws the combination of a seed, and prepares it.
func (w *workspace) resolve(seed uint64) *report {
	r := &report{root: w.root}
	c := &combination{workspace: w, dice: newDice(seed), report: r, quick: seed <= quickSeeds}
	entry := weighted(c.dice, entryPoints)
	r.describe("seed %d: %s", seed, entry.name)
	entry.run(c)
	return r
}

//go:build released

package released

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"testing"
)

// pythonName describes a function, class, method or attribute of the Python package.
type pythonName struct {
	Offers   []string // such as keywords, positions, defaults and base classes
	Requires []string // the parameters without a default
}

// pythonAPI returns the public names of a checkout's Python package.
func pythonAPI(t *testing.T, source string) (names map[string]pythonName) {
	t.Helper()
	out := succeed(t, "", "python3", ".", "-B", filepath.Join("testdata", "python_api.py"), filepath.Join(source, "python", "src"))
	must(t, json.Unmarshal([]byte(out), &names))
	return names
}

// TestPythonAPI looks for changes that break a program that imports convoy. Most keywords are flags,
// which TestCommandsAndFlags compares, and most attributes are JSON fields, which TestSchema compares.
func TestPythonAPI(t *testing.T) { since(t, 5, testPythonAPI) }

func testPythonAPI(t *testing.T, old *release) {
	before, now := pythonAPI(t, old.source), pythonAPI(t, "../..")
	if len(before) < 100 {
		t.Errorf("only %d names: the package is not understood", len(before))
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		is, found := now[name]
		if !found {
			t.Errorf("%s is gone", name)
			continue
		}
		for _, offer := range before[name].Offers {
			if !slices.Contains(is.Offers, offer) {
				t.Errorf("%s has lost %s", name, offer)
			}
		}
		for _, parameter := range is.Requires {
			if !slices.Contains(before[name].Requires, parameter) {
				t.Errorf("%s requires the parameter %s, which the release does not", name, parameter)
			}
		}
	}
}

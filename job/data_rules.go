package job

import (
	"fmt"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/migrate"
)

// DataRules is a version of the rules by which a data set's files are read and its splits are drawn. A run's job
// file reads its folder again, so it must name the version that gives the same examples. 0 means the current one.
type DataRules int

// These are the versions of the rules.
const (
	FirstDataRules   DataRules = migrate.DataRules
	CurrentDataRules DataRules = 2
)

// First reports whether r is the version of releases 1 to 8. Their splits ignore the groups that were only
// detected, and they read a doubtful layout in its usual meaning.
func (r DataRules) First() bool { return r == FirstDataRules }

// DataRules returns the version of the rules for the job's data set. A record that names none was written under
// the first rules. It keeps them unless an override asks for other data or other splits.
func (f File) DataRules() DataRules {
	switch {
	case f.Data.Rules != 0:
		return f.Data.Rules
	case f.isRecord() && !f.Overridden("data") && !f.Overridden("data.validation") && !f.Overridden("data.folds"):
		return FirstDataRules
	}
	return CurrentDataRules
}

func readDataRules(path string, n ast.Node) (DataRules, error) {
	version, err := wholeNumber(path, n)
	return DataRules(version), err
}

func checkDataRules(f *File) error {
	if r := f.Data.Rules; r < 0 || r > CurrentDataRules {
		return fmt.Errorf("data.rules %d: this release knows the versions 1 to %d: upgrade Convoy to repeat the job, or leave out the key", r, CurrentDataRules)
	}
	return nil
}

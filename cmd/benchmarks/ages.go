package benchmarks

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"convoy/client/runs"
)

// An age counts the commits that have changed the measured code since a revision. Ages are stored
// beside the raw files, so that pages can be written and tested without git's history. A stored
// count is a lower bound, which stays true as commits are added.
type age struct {
	Kernels int `json:"kernels"`
	Cluster int `json:"cluster"`
}

const agesFile = "ages.json"

// ageInGit asks the repository in the current folder. It returns zeros for an unknown revision.
func ageInGit(revision string) age {
	count := func(folders ...string) int {
		args := []string{"rev-list", "--count", strings.TrimSuffix(revision, dirty) + "..HEAD", "--", ":!*_test.go", ":!*.md"}
		n, _ := strconv.Atoi(firstLine("git", append(args, folders...)...))
		return n
	}
	return age{Kernels: count("kernels", "nn"), Cluster: count("ps", "worker", "cluster", "internal/cluster")}
}

// warning returns the sentence that marks a page's figures as old, or "".
func (a age) warning(page string) string {
	switch {
	case (page == clusters || page == dataPage) && a != age{}:
		return fmt.Sprintf(" **Older code:** at least %d of the later commits changed the cluster, and %d the kernels or layers.", a.Cluster, a.Kernels)
	case a.Kernels > 0:
		return fmt.Sprintf(" **Older kernels:** at least %d of the later commits changed the kernels or layers.", a.Kernels)
	}
	return ""
}

// ages returns the stored age of each revision.
func (f folder) ages() (ages map[string]age, err error) {
	err = runs.ReadJSONFile(filepath.Join(string(f), agesFile), &ages)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return ages, err
}

// updateAges stores the age of each raw file's revision. A count never falls, so a shallow clone
// does not make old figures look current.
func (f folder) updateAges(ageOf func(revision string) age) error {
	stored, err := f.ages()
	paths, failed := filepath.Glob(filepath.Join(string(f), "*", "*.json"))
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	ages := map[string]age{}
	for _, path := range paths {
		var r record
		if err := runs.ReadJSONFile(path, &r); err != nil {
			return err
		}
		revision := r.Origin.Revision
		if _, done := ages[revision]; !done {
			a, b := stored[revision], ageOf(revision)
			ages[revision] = age{Kernels: max(a.Kernels, b.Kernels), Cluster: max(a.Cluster, b.Cluster)}
		}
	}
	return writeJSON(filepath.Join(string(f), agesFile), ages)
}

package distributed

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/system/platform"
)

// claim says which task owns a run's folder. Claims are files with rising numbers as names, and the
// highest counts. They rely only on exclusive creation, on rename, and on close-to-open consistency,
// because locks may be local to a node, and the nodes' clocks may differ.
type claim struct {
	Number    int           `json:"-"` // 0 if the folder has no claim
	Owner     launcher.Task // zero for a moment after the file is made
	Addresses []string      // where the owner may be reached, the fastest network first
	Beat      int           // rises while the owner lives
	Stopping  bool          // the owner is saving its step
	Cluster   cluster
	End       *launcher.Outcome // set when the owner has released the folder
}

// cluster describes the replicas, which can outlive their owner.
type cluster struct {
	ID       string   // "" if there is none
	Replicas []string // the addresses of those outside of the run's folder
}

// claims is the folder of a run's claims.
type claims string

func (c claims) path(number int) string { return filepath.Join(string(c), strconv.Itoa(number)) }

// numbers lists the claims, the highest last. Opening the folder makes an NFS client check what it
// has cached of the entries.
func (c claims) numbers() (all []int, err error) {
	entries, err := os.ReadDir(string(c))
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil && n > 0 {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return all, err
}

// latest returns the claim that counts. One that cannot be read has only its number: it may have been
// made or replaced a moment ago.
func (c claims) latest() (claim, error) {
	all, err := c.numbers()
	if len(all) == 0 {
		return claim{}, err
	}
	var found claim
	if platform.ReadJSON(c.path(all[len(all)-1]), &found) != nil {
		found = claim{}
	}
	found.Number = all[len(all)-1]
	return found, nil
}

// take makes the claim with a number, and reports whether no other task was faster.
func (c claims) take(number int) (bool, error) {
	f, err := os.OpenFile(c.path(number), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	all, err := c.numbers()
	if err = errors.Join(err, f.Close()); err != nil || c.replaced(number) { // a later owner had removed this number
		return false, err
	}
	for _, n := range all {
		if n < number {
			_ = os.Remove(c.path(n)) // it does not count
		}
	}
	return true, nil
}

// replaced reports whether there is a higher claim.
func (c claims) replaced(number int) bool {
	all, _ := c.numbers() // none after an error
	return len(all) > 0 && all[len(all)-1] > number
}

func (c claims) write(own claim) error {
	text, err := json.Marshal(own)
	if err == nil {
		err = platform.WriteFile(c.path(own.Number), append(text, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("claim the run's folder: %w", err)
	}
	return nil
}

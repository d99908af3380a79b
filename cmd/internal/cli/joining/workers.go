package joining

import (
	"os"
	"path/filepath"
	"time"
)

// Worker returns the membership of this user's workers that has one of the addresses, or nil. Without
// addresses any membership fits. Each run of `train --share` is another cluster at the same address,
// so it takes the newest.
func Worker(addresses []string) (newest *Membership) {
	dir, err := Folder("workers")
	if err != nil {
		return nil // a user without a home has none
	}
	var changed time.Time
	entries, _ := os.ReadDir(dir) // none before the first join
	for _, e := range entries {
		m, err := Load(filepath.Join(dir, e.Name()))
		info, gone := e.Info()
		if err == nil && gone == nil && m != nil && (len(addresses) == 0 || m.Has(addresses)) && info.ModTime().After(changed) {
			newest, changed = m, info.ModTime()
		}
	}
	return newest
}

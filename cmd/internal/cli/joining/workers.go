package joining

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"convoy/internal/lists"
)

// Workers returns the memberships of this user's workers, the newest first.
func Workers() (all []*Membership) {
	dir, err := Folder("workers")
	if err != nil {
		return nil // a user without a home has none
	}
	changed := map[*Membership]time.Time{}
	entries, _ := os.ReadDir(dir) // none before the first join
	for _, e := range entries {
		m, err := Load(filepath.Join(dir, e.Name()))
		if info, gone := e.Info(); err == nil && gone == nil && m != nil {
			all, changed[m] = append(all, m), info.ModTime()
		}
	}
	slices.SortStableFunc(all, func(a, b *Membership) int { return changed[b].Compare(changed[a]) })
	return all
}

// Worker returns the membership of this user's workers that has one of the addresses, or nil. Without
// addresses any membership fits. Each run of `train --share` is another cluster at the same address,
// so it takes the newest.
func Worker(addresses []string) *Membership {
	return lists.Find(Workers(), func(m *Membership) bool { return len(addresses) == 0 || m.Has(addresses) })
}

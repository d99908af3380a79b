package decode

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/job/coding"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/text"
)

// judgePages says what the chosen bands are, unless they are channels in all files. Users may choose any pages
// on purpose, and a true stack may be narrow, so it refuses nothing.
func (s *List) judgePages(set *dataset.Set) {
	counts, firsts := map[coding.Pages]int{}, map[coding.Pages]*File{}
	for i := range s.Files {
		if f := &s.Files[i]; f.coding != nil {
			counts[f.coding.Pages]++
			if firsts[f.coding.Pages] == nil {
				firsts[f.coding.Pages] = f
			}
		}
	}
	kinds := slices.Sorted(maps.Keys(counts))
	if len(kinds) == 0 || kinds[len(kinds)-1] == coding.Channels {
		return
	}
	var parts []string
	for _, kind := range kinds {
		parts = append(parts, fmt.Sprintf("%v in %s (%.80s)", kind, text.NumberOf(counts[kind], "image"), filepath.ToSlash(firsts[kind].Path)))
	}
	worst := kinds[len(kinds)-1]
	n := notice.Cautionf("pages_as_bands", "--bands chooses among %s", strings.Join(parts, ", and among ")).Advise("%s", worst.Remedy())
	switch mixed := len(kinds) > 1; {
	case !mixed && !worst.Doubtful():
		f := firsts[worst]
		set.Notes.Add(notice.Notef(n.Name, "--bands chooses among pages that the files do not describe, such as the %d pages of %d×%d pixels in %.80s",
			f.coding.Bands, f.width, f.height, filepath.ToSlash(f.Path)).Advise("%s", n.Remedy))
		return
	case worst == coding.LikeRows:
		n = notice.Cautionf(n.Name, "the images are read from %s", strings.Join(parts, ", and from ")).Advise("%s", n.Remedy)
		n.Weight = notice.Grave
	case mixed && worst.Doubtful():
		n.Weight = notice.Grave
	}
	set.Warnings = append(set.Warnings, reading.WarningOf(n))
}

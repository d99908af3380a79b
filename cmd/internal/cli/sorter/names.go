package sorter

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"convoy/internal/system/paths"
)

const (
	maxNameBytes   = 255
	maxEndingBytes = 16
	// punctuation is refused by Windows, FAT and exFAT.
	punctuation = `<>:"|?*`
)

var (
	device = regexp.MustCompile(`(?i)^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³]) *(\.|$)`)
	drive  = regexp.MustCompile(`^[A-Za-z]:`)
)

// nameRules make safe names for one file system. A name that some system takes for a path or a
// device is changed on all, because the folder may be copied there.
type nameRules struct{ refusesPunctuation bool }

// probeRules also fails if the folder cannot be written.
func probeRules(root *os.Root) (r nameRules, err error) {
	name := tempPrefix + rand.Text()
	if r.refusesPunctuation = root.WriteFile(name+punctuation, nil, 0o600) != nil; r.refusesPunctuation {
		err = root.WriteFile(name, nil, 0o600)
	} else {
		name += punctuation
	}
	_ = root.Remove(name) // otherwise the next process does
	return r, err
}

// safe returns a visible name that is one element of a path, and ends with suffix.
func (r nameRules) safe(name, suffix string) string {
	name = strings.Map(func(c rune) rune {
		unprintable := unicode.IsControl(c) || unicode.Is(unicode.Bidi_Control, c) || c == utf8.RuneError
		if unprintable || c == '/' || c == '\\' || r.refusesPunctuation && strings.ContainsRune(punctuation, c) {
			return '_'
		}
		return c
	}, name)
	if drive.MatchString(name) {
		name = name[:1] + "_" + name[2:]
	}
	if whole := name + suffix; whole == "" || device.MatchString(whole) || paths.IsJunk(whole, true) {
		name = "_" + name
	}
	if room := maxNameBytes - len(suffix); len(name) > room {
		name = strings.ToValidUTF8(name[:room], "")
	}
	name += suffix
	kept := strings.TrimRight(name, ". ") // Windows drops these
	return kept + strings.Repeat("_", len(name)-len(kept))
}

// file returns the name of an image's copy, with a mark before its ending.
func (r nameRules) file(image, mark string) string {
	name := filepath.Base(image)
	ending := filepath.Ext(name)
	if len(ending) > maxEndingBytes || r.safe("file"+ending, "") != "file"+ending {
		ending = ""
	}
	return r.safe(strings.TrimSuffix(name, ending), mark+ending)
}

// folders returns a folder's name for each class. The names differ also on a file system that ignores
// case and Unicode composition. A class keeps an existing folder with its name, as in a training set.
func (r nameRules) folders(classes, existing []string) []string {
	composed := map[string]string{} // training composes the names of folders
	for _, name := range existing {
		if !paths.IsJunk(name, true) && !slices.Contains(paths.SetApartFolders, name) {
			composed[norm.NFC.String(name)] = name
		}
	}
	fold, used := cases.Fold(), map[string]bool{}
	claim := func(name string) (free bool) {
		key := fold.String(norm.NFD.String(name))
		free, used[key] = !used[key], true
		return free
	}
	for _, name := range paths.SetApartFolders {
		claim(name)
	}
	folders := make([]string, len(classes))
	for i, class := range classes {
		if folders[i] = composed[class]; folders[i] != "" {
			claim(folders[i])
			delete(composed, class)
		}
	}
	for i, class := range classes { // a changed name must not take that of another class
		if folders[i] == "" && r.safe(class, "") == class && claim(class) {
			folders[i] = class
		}
	}
	tried := map[string]int{}
	for i, class := range classes {
		for first := r.safe(class, ""); folders[i] == ""; {
			name := first
			if tried[first]++; tried[first] > 1 {
				name = r.safe(class, fmt.Sprintf("-%d", tried[first]))
			}
			if claim(name) {
				folders[i] = name
			}
		}
	}
	return folders
}

package prepare

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// unknownData returns the error for a name that is neither a folder nor a known data set. The name may be
// a misspelling of either, or belong to a set whose folder the user has not given. cluster ends the
// list of known sets.
func (o Opener) unknownData(name, cluster string) error {
	if hint := pathHint(name); hint != "" {
		return fmt.Errorf("there is no folder %q%s", name, hint)
	}
	sets, hint := append([]string{"digits"}, FetchNames()...), ""
	if near := text.ClosestWord(name, sets); near != "" {
		hint = fmt.Sprintf(" (did you mean %q%s?)", near, text.If(core.Builtin(near), ", which is built in"))
	}
	return fmt.Errorf("there is no folder %q, and no data set of that name%s: correct the name, or give the set's folder with %s; sets without a folder are %s%s",
		name, hint, o.dirSetting(), strings.Join(sets, ", "), cluster)
}

// pathHint returns a question to append to the error about a missing path, or "" if no similar path exists.
func pathHint(path string) string {
	near := similarPath(filepath.Clean(Expanded(path)))
	if near == "" {
		return ""
	}
	if core.Builtin(strings.ToLower(near)) { // without the dot it names the built-in set
		near = "." + string(filepath.Separator) + near
	}
	return " (did you mean " + platform.Quote(near) + "?)"
}

// similarPath replaces each missing element of a clean path by the most similar name in its folder. It
// returns "" if an element has no similar name.
func similarPath(path string) string {
	if _, err := os.Stat(path); err == nil {
		return path
	}
	parent := filepath.Dir(path)
	if parent == path {
		return ""
	}
	parent = similarPath(parent)
	entries, _ := os.ReadDir(parent) // a folder that is missing or unreadable has no similar name
	names := lists.Map(entries, func(e os.DirEntry) string { return strings.ToLower(e.Name()) })
	i := slices.Index(names, text.ClosestWord(filepath.Base(path), names))
	if i < 0 {
		return ""
	}
	near := filepath.Join(parent, entries[i].Name())
	if _, err := os.Stat(near); err != nil { // a broken link
		return ""
	}
	return near
}

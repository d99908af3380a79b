package source

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/system/platform"
	"convoy/job"
)

// findPath finds the path that one of keys gives: relative to the working directory or, if a
// job file names it, to that file. It expands ~ and variables such as $HOME only if nothing
// has that literal name.
func findPath(f *job.File, path string, keys ...string) (string, error) {
	places := []string{path}
	if !slices.ContainsFunc(keys, f.Overridden) && !filepath.IsAbs(path) {
		places = append(places, filepath.Join(filepath.Dir(f.At("")), path))
	}
	if dir := Expanded(path); dir != path {
		places = append(places, dir)
	}
	var tried []string
	for _, p := range places {
		full, err := filepath.Abs(p)
		if err != nil {
			return "", err
		}
		if _, err := os.Stat(full); err == nil {
			return full, nil
		}
		if len(tried) == 0 || tried[len(tried)-1] != platform.Quote(full) {
			tried = append(tried, platform.Quote(full))
		}
	}
	return "", fmt.Errorf("there is no %s", strings.Join(tried, " and no "))
}

// Expanded expands a path as a shell does.
func Expanded(path string) string {
	if rest, ok := strings.CutPrefix(path, "~"); ok && (rest == "" || os.IsPathSeparator(rest[0])) {
		if home, err := os.UserHomeDir(); err == nil {
			path = home + rest
		}
	}
	return os.Expand(path, func(name string) string {
		if value, found := os.LookupEnv(name); found {
			return value
		}
		return "$" + name
	})
}

package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/cpu"
)

// passes is a folder with an empty file for each check that has passed on this machine.
type passes struct {
	dir           string
	configuration string // all that decides a result, apart from the checkout's files
}

func openPasses(command []string) (passes, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return passes{}, err
	}
	settings, err := settingsIn(os.Environ())
	if err != nil {
		return passes{}, err
	}
	p := passes{
		dir:           filepath.Join(cache, "convoy-checks", "passed"),
		configuration: fmt.Sprintln(command, settings, runtime.Version(), runtime.GOOS, runtime.GOARCH, cpu.X86, cpu.ARM64, os.Getuid() == 0),
	}
	return p, os.MkdirAll(p.dir, 0o700)
}

var (
	// setting matches the variables that change what a test does.
	setting = regexp.MustCompile(`^(TEST_\w+|RAPID_\w+|GO(FLAGS|ARCH|AMD64|EXPERIMENT)|CGO_ENABLED)$`)
	// dataSetting matches those that name a folder of real data, or of PyTorch's results.
	dataSetting = regexp.MustCompile(`^(GOLDEN|MNIST|CIFAR)_DIR$`)
)

// settingsIn returns the variables that matter. A folder counts by the names and sizes of its
// files, because .ci/run unpacks data in a new place each time.
func settingsIn(environment []string) (settings []string, err error) {
	for _, variable := range slices.Sorted(slices.Values(environment)) {
		name, value, _ := strings.Cut(variable, "=")
		if setting.MatchString(name) && name != "TEST_BIN" { // which holds what the files compile to
			settings = append(settings, variable)
		} else if dataSetting.MatchString(name) && value != "" {
			files, err := listing(os.DirFS(value))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", variable, err)
			}
			settings = append(settings, fmt.Sprintf("%s=%x", name, files))
		}
	}
	return settings, nil
}

func listing(folder fs.FS) (hash, error) {
	var list []byte
	err := fs.WalkDir(folder, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			list = fmt.Appendln(list, name, info.Size())
		}
		return err
	})
	return sha256.Sum256(list), err
}

func (p passes) file(inputs hash) string {
	return filepath.Join(p.dir, fmt.Sprintf("%x", sha256.Sum256(fmt.Append(inputs[:], p.configuration))))
}

func (p passes) has(inputs hash) bool {
	_, err := os.Stat(p.file(inputs))
	return err == nil
}

func (p passes) add(inputs hash) error { return os.WriteFile(p.file(inputs), nil, 0o600) }

// remove lets a failure count for more than an earlier pass.
func (p passes) remove(inputs hash) error { return os.RemoveAll(p.file(inputs)) }

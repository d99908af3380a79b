package place

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/system/failure"
	"convoy/internal/system/location"
	"convoy/internal/system/objects"
	"convoy/internal/text/printable"
)

// Flag is the flag of `serve` and `worker` that allows a place.
const Flag = "data-place"

// maxName bounds the name of a place, in bytes. Messages that quote it must fit into a heartbeat.
const maxName = 512

// ErrOutside is wrapped by the error for a place, or a symbolic link, that leads out of the allowed
// places. The error is the same whatever exists there.
var ErrOutside = errors.New("outside the places that the operator has allowed with `--" + Flag + "`")

// Allowed is the places that a process may read, with all that is below them. It is safe for
// concurrent use.
type Allowed struct {
	folders []string
	buckets []objects.Address
	s3      connection
}

// Allow takes folders and addresses such as s3://bucket/prefix. They need not exist yet.
func Allow(places ...string) (*Allowed, error) {
	a := &Allowed{}
	for _, name := range places {
		if err := a.add(name); err != nil {
			return nil, err
		}
	}
	// The widest folder comes first, so that a link may lead anywhere in it.
	slices.SortFunc(a.folders, func(x, y string) int { return len(x) - len(y) })
	return a, nil
}

func (a *Allowed) add(name string) error {
	if objects.IsAddress(name) {
		at, err := objects.Parse(name)
		if err == nil && !plain(at.Key) {
			err = failure.Usagef("%s has an empty part, a backslash, . or ..: name a place without them", printable.Text(name))
		}
		a.buckets = append(a.buckets, at)
		return err
	}
	if name == "" || strings.Contains(name, "://") { // not shown, because a URL may hold a secret
		return failure.Usagef("a place is a folder or s3://bucket/prefix; AWS_ENDPOINT_URL names an S3 server")
	}
	if _, err := filepath.Abs(name); err != nil {
		return err
	}
	a.folders = append(a.folders, location.Spellings(name)...)
	return nil
}

// plain reports whether no server or proxy could take a key for another one.
func plain(key string) bool {
	odd := func(part string) bool { return part == "" || part == "." || part == ".." }
	return key == "" || !strings.Contains(key, `\`) && !slices.ContainsFunc(strings.Split(key, "/"), odd)
}

// None reports whether no place is allowed.
func (a *Allowed) None() bool { return len(a.folders)+len(a.buckets) == 0 }

// Open returns the place that a job names. It reads nothing.
func (a *Allowed) Open(name string) (*Place, error) {
	if len(name) > maxName || !printable.Is(name) {
		return nil, fmt.Errorf("a name with control characters or more than %d bytes is %w", maxName, ErrOutside)
	}
	if objects.IsAddress(name) {
		at, err := objects.Parse(name)
		if err != nil {
			return nil, fmt.Errorf("a malformed address is %w", ErrOutside)
		}
		has := func(b objects.Address) bool {
			return b.Bucket == at.Bucket && strings.HasPrefix(at.Prefix(), b.Prefix())
		}
		if plain(at.Key) && slices.ContainsFunc(a.buckets, has) {
			return &Place{Name: at.String(), files: bucket{at, &a.s3}}, nil
		}
	}
	for _, root := range a.folders {
		if below, err := filepath.Rel(root, name); err == nil && filepath.IsLocal(below) {
			return &Place{Name: filepath.Join(root, below), files: folder{root, below}}, nil
		}
	}
	return nil, fmt.Errorf("%s is %w", name, ErrOutside)
}

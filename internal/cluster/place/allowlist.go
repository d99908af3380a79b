package place

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/paths"
	"convoy/internal/text/printable"
)

// AllowlistFlagName is the name of the command-line flag with which an operator allows `serve` or `worker` to read a
// dataset location.
const AllowlistFlagName = "data-place"

// maxLocationPathBytes limits the path or S3 address of a dataset location. Error messages that quote the
// location must fit into a worker heartbeat.
const maxLocationPathBytes = 512

// ErrOutsideAllowlist is wrapped by the error for a dataset location or a symbolic link that leads outside the
// locations that the operator has allowed. The error does not reveal whether anything exists there.
var ErrOutsideAllowlist = errors.New("outside the places that the operator has allowed with `--" + AllowlistFlagName + "`")

// Allowlist is the allowlist of folders and S3 prefixes from which a process may read datasets. Each entry
// also allows everything below it. The allowlist is safe for concurrent use.
type Allowlist struct {
	folders    []string
	s3Prefixes []objects.Address
	s3Client   s3ClientCache
}

// NewAllowlist returns an allowlist of the given dataset locations: folders, and addresses such as
// s3://bucket/prefix. The locations need not exist yet.
func NewAllowlist(locations ...string) (*Allowlist, error) {
	a := &Allowlist{}
	for _, name := range locations {
		if err := a.addLocation(name); err != nil {
			return nil, err
		}
	}
	// Sort outer folders before their subfolders. Open uses the first folder that matches, so a symbolic
	// link may then point anywhere within the outermost allowed folder.
	slices.SortFunc(a.folders, func(x, y string) int { return len(x) - len(y) })
	return a, nil
}

func (a *Allowlist) addLocation(name string) error {
	if objects.IsAddress(name) {
		at, err := objects.Parse(name)
		if err == nil && !isCanonicalS3Key(at.Key) {
			err = failure.Usagef("%s has an empty part, a backslash, . or ..: name a place without them", printable.Text(name))
		}
		a.s3Prefixes = append(a.s3Prefixes, at)
		return err
	}
	if name == "" || strings.Contains(name, "://") { // the error omits the name, because a URL may contain a secret
		return failure.Usagef("a place is a folder or s3://bucket/prefix; AWS_ENDPOINT_URL names an S3 server")
	}
	if _, err := filepath.Abs(name); err != nil {
		return err
	}
	a.folders = append(a.folders, paths.Spellings(name)...)
	return nil
}

// isCanonicalS3Key reports whether an S3 key has no backslash and no empty, "." or ".." element. A server
// or proxy could normalise such a key into a key outside the allowed prefix.
func isCanonicalS3Key(key string) bool {
	odd := func(part string) bool { return part == "" || part == "." || part == ".." }
	return key == "" || !strings.Contains(key, `\`) && !slices.ContainsFunc(strings.Split(key, "/"), odd)
}

// IsEmpty reports whether the allowlist is empty, so that the process may read no dataset location.
func (a *Allowlist) IsEmpty() bool { return len(a.folders)+len(a.s3Prefixes) == 0 }

// Open returns a reader for the dataset location that a job names, or an error that wraps ErrOutsideAllowlist
// if the location is not allowed. Open performs no I/O.
func (a *Allowlist) Open(name string) (*DatasetLocation, error) {
	if len(name) > maxLocationPathBytes || !printable.Is(name) {
		return nil, fmt.Errorf("a name with control characters or more than %d bytes is %w", maxLocationPathBytes, ErrOutsideAllowlist)
	}
	if objects.IsAddress(name) {
		at, err := objects.Parse(name)
		if err != nil {
			return nil, fmt.Errorf("a malformed address is %w", ErrOutsideAllowlist)
		}
		has := func(b objects.Address) bool {
			return b.Bucket == at.Bucket && strings.HasPrefix(at.Prefix(), b.Prefix())
		}
		if isCanonicalS3Key(at.Key) && slices.ContainsFunc(a.s3Prefixes, has) {
			return &DatasetLocation{PathOrURL: at.String(), files: s3Reader{at, &a.s3Client}}, nil
		}
	}
	for _, root := range a.folders {
		if below, err := filepath.Rel(root, name); err == nil && filepath.IsLocal(below) {
			return &DatasetLocation{PathOrURL: filepath.Join(root, below), files: folderReader{root, below}}, nil
		}
	}
	return nil, fmt.Errorf("%s is %w", name, ErrOutsideAllowlist)
}

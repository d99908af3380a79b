package outfile

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/system/audience"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
)

// This file tells whether an output was edited. A table has no place for a mark, so its SHA-256 goes into
// an extended attribute. An editor either drops the attribute or leaves it outdated. On a file system
// without attributes, the SHA-256 goes into a hidden file beside the table.

const checksumAttribute = "user.convoy.sha256"

// setAttribute is replaced by tests.
var setAttribute = platform.SetAttribute

func checksumFile(place string) string {
	return filepath.Join(filepath.Dir(place), "."+filepath.Base(place)+".checksum")
}

func checksumOf(f *os.File) (string, error) {
	h := sha256.New()
	_, err := io.Copy(h, io.NewSectionReader(f, 0, math.MaxInt64))
	return hex.EncodeToString(h.Sum(nil)), err
}

// checksumAt returns "" for a file that cannot be read.
func checksumAt(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // only read
	if sum, err := checksumOf(f); err == nil {
		return sum
	}
	return ""
}

// recordedChecksums returns the checksums of what Convoy has written at place.
func recordedChecksums(place string) []string {
	beside, _ := bounded.ReadFile(checksumFile(place), bounded.Small) // most files have none
	return strings.Fields(string(beside) + " " + platform.Attribute(place, checksumAttribute))
}

// isUnedited reports whether a file has a content that Convoy has written there.
func isUnedited(place string) bool {
	recorded := recordedChecksums(place)
	return len(recorded) > 0 && slices.Contains(recorded, checksumAt(place))
}

// recordChecksum records the content of a temporary file that is about to replace the one at place. Only
// a table needs the record, so only a table gets the hidden file.
func recordChecksum(temp *os.File, place string, isTable bool, readers audience.Audience) error {
	sum, err := checksumOf(temp)
	if err != nil || setAttribute(temp, checksumAttribute, sum) == nil || !isTable {
		return err
	}
	if isUnedited(place) { // it stays until the rename, which a crash may prevent
		sum += "\n" + checksumAt(place)
	}
	// Without the record, the next command asks for --overwrite. That is no reason to lose this result.
	_ = readers.Replace(checksumFile(place), func(f *os.File) error {
		_, err := f.WriteString(sum + "\n")
		return err
	})
	return nil
}

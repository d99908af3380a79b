package hub

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"

	"convoy/internal/system/bounded"
	"convoy/internal/system/download"
)

// entry is the server's metadata for a file.
type entry struct {
	commit string
	// tag is the ETag. Hugging Face sends the SHA-256 of a large file, and git's SHA-1 of a small one.
	// A mirror may send any text.
	tag   string
	bytes int64 // 0 if it is unknown
}

// learn fills in what an answer says. In a chain of redirects the first statement counts.
func (e *entry) learn(r *http.Response) {
	tag := r.Header.Get("X-Linked-Etag")
	size, _ := strconv.ParseInt(r.Header.Get("X-Linked-Size"), 10, 64) // 0 if there is none
	if r.StatusCode == http.StatusOK {
		tag, size = cmp.Or(tag, r.Header.Get("ETag")), cmp.Or(size, r.ContentLength)
	}
	e.commit, e.bytes = cmp.Or(e.commit, r.Header.Get("X-Repo-Commit")), cmp.Or(e.bytes, max(size, 0))
	e.tag = cmp.Or(e.tag, strings.ToLower(strings.Trim(strings.TrimPrefix(tag, "W/"), `"`)))
}

func (e entry) hasDigest() bool { return tagPattern.MatchString(e.tag) }

// key names the lock and the incomplete download of a file.
func (e entry) key(name string) string {
	if e.hasDigest() {
		return e.tag
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(e.commit+name+e.tag)))
}

// describes reports whether path may have the file of this name. Without a digest, its size and the
// kind of its content decide.
func (e entry) describes(name, path string) bool {
	switch info, err := os.Stat(path); {
	case e.hasDigest():
		return hasTag(path, e.tag)
	case err != nil, e.bytes > 0 && info.Size() != e.bytes:
		return false
	case strings.HasSuffix(name, ".json"):
		text, err := bounded.ReadFile(path, maxSmall)
		return err == nil && json.Valid(bytes.TrimPrefix(text, []byte("\ufeff")))
	}
	return name == cardFile && e.bytes > 0 || !download.IsWebPage(path) // Markdown may begin with a tag
}

// checker returns the check of a file's downloads. If one is in doubt, a second must equal it: the
// size is unknown, or the tag looks like an MD5 and is not the file's.
func (e entry) checker(name string) func(path string) bool {
	previous := ""
	return func(path string) bool {
		if ok := e.describes(name, path); !ok || e.hasDigest() || e.bytes > 0 && len(e.tag) != 2*md5.Size {
			return ok
		}
		sum, err := sumOf(path, md5.New(), "")
		confirmed := err == nil && (sum == e.tag || sum == previous)
		previous = sum
		return confirmed
	}
}

// hasTag reports whether a file has the digest that a tag is.
func hasTag(path, tag string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	is := func(h hash.Hash, prefix string) bool {
		sum, err := sumOf(path, h, prefix)
		return err == nil && sum == tag
	}
	if len(tag) == 2*sha1.Size {
		return is(sha1.New(), fmt.Sprintf("blob %d\x00", info.Size())) || is(sha1.New(), "")
	}
	return is(sha256.New(), "")
}

// sumOf returns the digest of a prefix and a file.
func sumOf(path string, h hash.Hash, prefix string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	_, err = io.Copy(h, io.MultiReader(strings.NewReader(prefix), f))
	return hex.EncodeToString(h.Sum(nil)), errors.Join(err, f.Close())
}

package bucket

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/system/objects"
)

// The readers of formats compute with package filepath, which would damage an address. So they see
// s3://bucket/key as the absolute path /s3:/bucket/key, and their messages are translated back.
var root = func() string {
	top, _ := filepath.Abs("/") // on Windows it has a drive, unless there is no working directory
	return filepath.Join(top, "s3:") + string(filepath.Separator)
}()

// Path returns the path that stands for an s3:// address. Other names stay as they are.
func Path(name string) (string, error) {
	if !objects.IsAddress(name) {
		return name, nil
	}
	at, err := objects.Parse(name)
	if err != nil {
		return "", err
	}
	if at.Key != "" && slices.ContainsFunc(strings.Split(at.Key, "/"), func(part string) bool { return part == "" || part == "." || part == ".." }) {
		return "", fmt.Errorf("%s has // or a folder called . or ..: leave that out, or copy the objects to a plain prefix", name)
	}
	return filepath.Join(root, at.Bucket, at.Key), nil
}

// Has reports whether a path stands for an address.
func Has(path string) bool { return strings.HasPrefix(path, root) }

// addressOf is the inverse of Path.
func addressOf(path string) objects.Address {
	bucket, key, _ := strings.Cut(filepath.ToSlash(strings.TrimPrefix(path, root)), "/")
	return objects.Address{Bucket: bucket, Key: key}
}

// Shown replaces the paths in a text by their addresses.
func Shown(text string) string {
	if !strings.Contains(text, root) {
		return text
	}
	return filepath.ToSlash(strings.ReplaceAll(text, root, "s3://"))
}

// ShownError is Shown for an error, which may be nil.
func ShownError(err error) error {
	if err == nil || !strings.Contains(err.Error(), root) {
		return err
	}
	return shownError{err}
}

type shownError struct{ err error }

func (e shownError) Error() string        { return Shown(e.err.Error()) }
func (e shownError) Is(target error) bool { return errors.Is(e.err, target) }
func (e shownError) As(target any) bool   { return errors.As(e.err, target) }

// Unwrap translates the causes too, because printable.Error finds an error's lines by their texts.
func (e shownError) Unwrap() []error {
	if joined, is := e.err.(interface{ Unwrap() []error }); is {
		return lists.Map(joined.Unwrap(), ShownError)
	}
	if cause := errors.Unwrap(e.err); cause != nil {
		return []error{ShownError(cause)}
	}
	return nil
}

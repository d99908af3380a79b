package search

import (
	"encoding/binary"
	"fmt"
	"image"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"convoy/digest"
	"convoy/internal/data/decode"
	"convoy/internal/system/bounded"
	"convoy/internal/system/objects"
)

// A Version tells whether an image has changed.
type Version struct {
	// Size and Tag are the same on every machine. If either differs, the image has changed. Tag covers
	// an object's ETag, the content of an image in a container, and an error's text.
	Size int64
	Tag  uint64
	// Stamp covers the folder, the times and the inode of a file on the disk, as Git's index does. If it is the
	// same, the file has not changed. Otherwise only the content tells: a copy has another stamp too.
	Stamp uint64
}

// versionOf takes the description of m.Path, which is nil if there is no such file, and the folderID
// of m.Prefix.
func versionOf(m Image, info fs.FileInfo, folder uint64) Version {
	switch {
	case m.Err != nil:
		return Version{Tag: digest.Bytes([]byte(m.Err.Error()))}
	case m.Pixels != nil:
		return versionOfPixels(m.Pixels)
	case m.Path == "":
		return Version{Size: int64(len(m.Content)), Tag: digest.Bytes(m.Content)}
	case info == nil:
		return Version{}
	}
	if o, _ := info.Sys().(*objects.Object); o != nil && o.ETag != "" {
		return Version{Size: o.Size, Tag: digest.Bytes([]byte(o.ETag))}
	} else if o != nil {
		return Version{Size: o.Size, Tag: uint64(o.Modified.Unix())}
	}
	inode, changed := identityOf(info)
	var stamp [32]byte
	binary.LittleEndian.PutUint64(stamp[0:], uint64(info.ModTime().UnixNano()))
	binary.LittleEndian.PutUint64(stamp[8:], inode)
	binary.LittleEndian.PutUint64(stamp[16:], uint64(changed))
	binary.LittleEndian.PutUint64(stamp[24:], folder)
	return Version{Size: info.Size(), Stamp: digest.Bytes(stamp[:])}
}

// folderID is the same for all spellings of a folder. It tells apart the files of two folders where
// inodes do not, as on Windows or on two disks.
func folderID(dir string) uint64 {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return digest.Bytes([]byte(dir))
}

func modifiedOf(info fs.FileInfo) time.Time {
	if info == nil {
		return time.Time{}
	}
	if o, _ := info.Sys().(*objects.Object); o != nil {
		return o.Modified
	}
	return info.ModTime()
}

func versionOfPixels(m image.Image) Version {
	var pixels []byte
	switch m := m.(type) {
	case *image.Gray:
		pixels = m.Pix
	case *image.NRGBA:
		pixels = m.Pix
	default:
		panic(fmt.Sprintf("a walk has yielded a %T", m))
	}
	return Version{Size: int64(len(pixels)), Tag: digest.Bytes(pixels) + uint64(m.Bounds().Dx())}
}

// HasContent reports whether m is a file on the disk whose content has this digest.Bytes.
func (m Image) HasContent(sum uint64) bool {
	if info, err := os.Stat(m.Path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	content, err := bounded.ReadFile(m.Path, decode.MaxImageFile)
	return err == nil && digest.Bytes(content) == sum
}

package imagefile

import (
	"cmp"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
)

// endings lists the endings of image files. It includes formats that cannot be
// decoded, so that such a file is an error and is not silently ignored.
var endings = []string{
	".png", ".apng", ".jpg", ".jpeg", ".jpe", ".jfif", ".jif", ".bmp", ".dib", ".gif", ".webp", ".tif", ".tiff",
	".ppm", ".pgm", ".pbm", ".pnm", ".pam", ".heic", ".heif", ".hif", ".avif", ".jp2", ".jxl",
}

// HasEnding reports whether a file's name has the ending of an image file, in
// upper or lower case.
func HasEnding(name string) bool {
	return slices.Contains(endings, strings.ToLower(filepath.Ext(name)))
}

// Standing says how far a file counts as an image.
type Standing uint8

const (
	NoImage Standing = iota // a text, a table, an archive or the like
	Unknown                 // it may be an image, in a format without a known ending or signature
	Foreign                 // an image in a format that is not read
	// Further images can be read, but data sets were once read without them. So they count only where
	// that changes no set: DICOM files, and some formats under an unusual name.
	Further
	Usual
)

// Kind is what the name and the first bytes of a file show.
type Kind struct {
	Standing
	Name string // of its format, or its ending, unless it is NoImage or Usual
}

var (
	dicomEndings   = []string{".dcm", ".dicom"}
	furtherEndings = strings.Fields(".j2k .j2c .jpc .jpf .jpx .heics .heifs .avifs")
	// foreignEndings are those of formats without a signature in foreign.go, and of texts that are images.
	foreignEndings = strings.Fields(`.svg .svgz .xpm .xbm .eps .tga .wbmp .emf .wmf .icns .ras .kra .ora
		.dng .cr2 .cr3 .crw .nef .nrw .arw .raf .orf .rw2 .pef .srw .x3f .raw .fits .fit .fts .fits.gz .fz
		.nii .nii.gz .nrrd .mha .mhd .mgz .mnc .dcm.gz .czi .nd2 .lif .oib .oir .vsi .zvi .ims .dm3 .dm4 .mrc .mrxs .isyntax .ecw .sid`)
	// otherEndings are those of binary files that are usual beside images.
	otherEndings = strings.Fields(`.parquet .parq .arrow .feather .npy .npz .mat .h5 .hdf5 .pkl .pickle .pt .pth .ckpt .safetensors .onnx
		.xls .xlsb .doc .ppt .rtf .csv .tsv .txt .json .db .sqlite .mdb .pyc .so .dll .exe .lnk .cache .shard`)
)

// HasFurtherEnding reports whether a file's name has the ending of a Further image.
func HasFurtherEnding(name string) bool {
	ending := Ending(name)
	return slices.Contains(dicomEndings, ending) || slices.Contains(furtherEndings, ending)
}

// Ending returns that of a file's name in lower case, such as .png or .nii.gz. A name such as
// 1.2.840.113619 has none.
func Ending(name string) string {
	const longest = 12
	name = strings.ToLower(name)
	ending := filepath.Ext(name)
	if len(ending) > longest || !strings.ContainsFunc(ending, unicode.IsLetter) {
		return ""
	}
	if both := filepath.Ext(strings.TrimSuffix(name, ending)) + ending; slices.Contains(foreignEndings, both) {
		return both
	}
	return ending
}

// Recognise returns the kind of a file. It opens the file unless the ending is enough.
func Recognise[F io.ReadCloser](open func(name string) (F, error), name string) Kind {
	ending := Ending(name)
	if HasEnding(name) {
		return Kind{Standing: Usual}
	}
	var head []byte
	if f, err := open(name); err == nil { // else only the name tells
		head, _ = io.ReadAll(io.LimitReader(f, sniffed))
		_ = f.Close() // only read
	}
	switch plain := isPlainText(head); {
	case hasPreamble(head):
		return Kind{Further, DICOM}
	case isWebP(head) || has(head, 0, "\x89PNG\r\n\x1a\n", "\xff\xd8\xff", "GIF87a", "GIF89a", "II*\x00", "MM\x00*"):
		return Kind{Standing: Usual}
	case slices.Contains(dicomEndings, ending), isDICOM(head) && (ending == "" || ending == ".ima"):
		return Kind{Further, DICOM}
	case slices.Contains(otherEndings, ending):
		return Kind{}
	case External(head) != "", slices.Contains(furtherEndings, ending):
		return Kind{Further, cmp.Or(External(head), ending)}
	case isBMP(head):
		return Kind{Further, "BMP"}
	case isPNM(head) && (!plain || ending == ""):
		return Kind{Further, "PNM"}
	case slices.Contains(foreignEndings, ending):
		return Kind{Foreign, ending}
	case plain && !has(head, 0, "SIMPLE  =", "%PDF"):
		return Kind{}
	}
	return foreignKind(head, ending)
}

// foreignKind is for a binary file that is not read.
func foreignKind(head []byte, ending string) Kind {
	k := isoMedia(head)
	if i := slices.IndexFunc(foreignKinds, func(k kind) bool { return has(head, k.offset, k.magic...) }); k.name == "" && i >= 0 {
		k = foreignKinds[i]
	}
	switch {
	case k.name == "":
		return Kind{Unknown, cmp.Or(ending, "without an ending")}
	case slices.Contains([]string{"", exportIt, throughGDAL, throughOIIO, takeFrames}, k.remedy):
		return Kind{Foreign, cmp.Or(ending, strings.TrimPrefix(strings.TrimPrefix(k.name, "a "), "an "))}
	}
	return Kind{}
}

// isPlainText reports whether a file is empty, or a text in any encoding.
func isPlainText(head []byte) bool {
	return has(head, 0, "\xff\xfe", "\xfe\xff") || !slices.ContainsFunc(head, func(b byte) bool { return b < '\t' })
}

package external

import (
	"fmt"
	"os"
	"runtime"

	"convoy/internal/data/imagefile"
)

// A Program is one of the converters. The zero value is none.
type Program uint8

const (
	magick Program = iota + 1
	magick6
	heifDec
	heifConvert
	djxl
	sips
	endOfPrograms
)

var commands = [endOfPrograms]string{magick: "magick", magick6: "convert", heifDec: "heif-dec", heifConvert: "heif-convert", djxl: "djxl", sips: "sips"}

func (p Program) String() string {
	switch p {
	case magick, magick6:
		return "ImageMagick's " + commands[p]
	case heifDec, heifConvert:
		return "libheif's " + commands[p]
	}
	return commands[p]
}

// existsOn reports whether a command of p's name is p on a system. Windows has a convert that changes file systems.
func (p Program) existsOn(system string) bool {
	return (p != magick6 || system != "windows") && (p != sips || system == "darwin")
}

// programsFor returns the converters for a file, in the order in which they are tried.
func programsFor(h Header) (order []Program) {
	switch {
	case h.Format == imagefile.JPEGXL:
		order = []Program{djxl, magick, magick6}
	case h.Format == imagefile.DICOM2000: // whose values must be exact, and sips may apply a colour profile
		return []Program{magick, magick6}
	case h.Format == imagefile.JPEG2000:
		order = []Program{magick, magick6}
	case h.alpha: // which Debian's ImageMagick 6 drops
		order = []Program{heifDec, heifConvert, magick, magick6}
	default: // libheif's tools write PNG, which is slower
		order = []Program{magick, magick6, heifDec, heifConvert}
	}
	if h.bits <= 8 || h.bits == 16 { // it would scale other values
		order = append(order, sips)
	}
	return order
}

// A call runs a converter in a folder of its own. Nothing in it comes from the user.
type call struct {
	args    []string
	in, out string // the files' names
}

func (p Program) call(h Header) call {
	coder := map[string]string{imagefile.HEIC: "heic", imagefile.AVIF: "avif", imagefile.JPEGXL: "jxl", imagefile.JPEG2000: "jp2"}[h.Format]
	if h.bare {
		coder = "j2k"
	}
	in := "in." + coder
	switch p {
	case magick, magick6:
		return magickCall(h, coder, in)
	case heifDec:
		return call{[]string{"--png-compression-level", "0", in, "out.png"}, in, "out.png"}
	case heifConvert:
		return call{[]string{in, "out.png"}, in, "out.png"}
	case djxl:
		return djxlCall(h, in)
	}
	if h.stored > 8 && !h.alpha { // sips has no option for the depth
		return call{[]string{"-s", "format", "jpeg", "-s", "formatOptions", "100", in, "--out", "out.jpg"}, in, "out.jpg"}
	}
	return call{[]string{"-s", "format", "tiff", in, "--out", "out.tiff"}, in, "out.tiff"}
}

// magickCall names the coder, so that the content cannot choose another. PAM is not compressed, and has
// no orientation that could be applied again.
func magickCall(h Header, coder, in string) call {
	args := []string{coder + ":" + in + "[0]"}
	if h.Format == imagefile.JPEGXL { // ImageMagick leaves only this format unturned
		args = append(args, "-auto-orient")
	}
	colours := "sRGB" // it would write YCbCr as it is
	if h.Grey {
		colours = "Gray"
	}
	return call{append(args, "-colorspace", colours, "-depth", h.writtenBits(), "pam:out.pam"), in, "out.pam"}
}

// writtenBits is the depth that a converter is asked for. ImageMagick 6 and djxl 0.7 change the values if it lies
// between 8 and 16.
func (h Header) writtenBits() string {
	if h.bits > 8 {
		return "16"
	}
	return "8"
}

func djxlCall(h Header, in string) call {
	out, space := "out.ppm", "RGB_D65_SRG_Rel_SRG"
	if h.Grey {
		out, space = "out.pgm", "Gra_D65_Rel_SRG"
	}
	if h.alpha {
		out = "out.pam"
	}
	c := call{[]string{in, out, "--bits_per_sample=" + h.writtenBits()}, in, out}
	if h.linear {
		c.args = append(c.args, "--color_space="+space)
	}
	return c
}

// lacking has the words with which converters say that they do not read a format at all.
var lacking = []string{
	"no decode delegate", "nodecodedelegate", "delegate library support not built", "unable to load module", "security policy",
	"unsupported codec", "no decoding plugin", "has not been built in", "has not been compiled in", "error while loading shared libraries",
}

// Missing is the error for a file that may be intact, but that no installed converter reads.
type Missing struct {
	Format  string
	alpha   bool // a converter reads it, but drops its transparency
	libheif bool // libheif's tools are installed
}

// Error is short, because it stands beside each file. Tally.Missing says once what to install.
func (m Missing) Error() string {
	if m.alpha {
		return "no installed converter keeps the transparency of " + m.Format
	}
	return "no installed converter reads " + m.Format
}

// Bytes returns a form of m that can be stored.
func (m Missing) Bytes() []byte { return fmt.Appendf(nil, "%t %t %q", m.alpha, m.libheif, m.Format) }

// ParseMissing is the inverse of Missing.Bytes.
func ParseMissing(b []byte) (m Missing, err error) {
	_, err = fmt.Sscanf(string(b), "%t %t %q", &m.alpha, &m.libheif, &m.Format)
	return m, err
}

// remedy says what to install on a system with this package manager.
func (m Missing) remedy(manager string) string {
	what, packages := "libheif's tools or ImageMagick 7", map[string]string{"apt": "libheif-examples", "brew": "libheif"}
	switch {
	case m.Format == imagefile.JPEGXL:
		what, packages = "libjxl's tools or ImageMagick 7", map[string]string{"apt": "libjxl-tools", "brew": "jpeg-xl"}
	case m.Format == imagefile.JPEG2000, m.Format == imagefile.DICOM2000:
		what, packages = "ImageMagick with OpenJPEG", map[string]string{"apt": "imagemagick", "brew": "imagemagick"}
	case m.libheif && m.Format == imagefile.HEIC:
		what, packages = "libheif's plugin for HEVC", map[string]string{"apt": "libheif-plugin-libde265"}
	case m.libheif:
		what, packages = "libheif's plugin for AV1", map[string]string{"apt": "libheif-plugin-dav1d"}
	case !m.alpha:
		what, packages["apt"] = "ImageMagick or libheif's tools", "imagemagick libheif-examples"
	}
	if manager == "winget" {
		return "install ImageMagick with `winget install ImageMagick.ImageMagick`"
	} else if packages[manager] == "" {
		return "install " + what
	}
	return fmt.Sprintf("install %s, for example with `%s install %s`", what, manager, packages[manager])
}

// packageManager returns this system's, or "" if remedy does not know its packages.
func packageManager() string {
	if _, err := os.Stat("/etc/debian_version"); err == nil {
		return "apt"
	}
	return map[string]string{"darwin": "brew", "windows": "winget"}[runtime.GOOS]
}

package workbook

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"convoy/internal/system/host"
)

// parts has the files in a workbook's ZIP archive.
type parts struct {
	files    map[string]*zip.File // by partKey; a file is removed when it is read
	unpacked int64                // bytes
	memory   int64                // about the bytes that the workbook needs
}

func partKey(name string) string {
	return strings.ToLower(strings.TrimPrefix(strings.ReplaceAll(name, `\`, "/"), "/"))
}

const saveAsXLSX = "open it, and save it as .xlsx or CSV"

// unpack lists the parts of a workbook.
func unpack(ctx context.Context, r io.Reader) (*parts, error) {
	const (
		maxParts, partBytes = 1 << 18, 512
		chunk               = 16 << 20
	)
	p := &parts{files: map[string]*zip.File{}}
	var content []byte
	for more := true; more; {
		next, err := io.ReadAll(io.LimitReader(r, chunk))
		if err != nil {
			return nil, fmt.Errorf("cannot be read: %w", err)
		} else if len(content)+len(next) > maxFileBytes {
			return nil, excess("more than " + host.Bytes(maxFileBytes))
		} else if err := errors.Join(ctx.Err(), p.afford(2*int64(len(next)))); err != nil {
			return nil, err
		}
		content, more = append(content, next...), len(next) == chunk
	}
	if bytes.HasPrefix(content, []byte(oleMagic)) {
		return nil, refuseOLE(content)
	}
	entries := bytes.Count(content, []byte("PK\x01\x02"))
	if entries > maxParts {
		return nil, excess(fmt.Sprintf("more than %d parts", maxParts))
	} else if err := p.afford(partBytes * int64(entries)); err != nil {
		return nil, err
	}
	archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) {
		return nil, damaged(errors.New("its end is missing or faulty"))
	}
	for _, f := range archive.File {
		p.files[partKey(f.Name)] = f
	}
	return p, nil
}

// refuseOLE names a compound file, whose directory is in UTF-16.
func refuseOLE(content []byte) error {
	if bytes.Contains(content, []byte(strings.Join(strings.Split("EncryptedPackage", ""), "\x00"))) {
		return errors.New("is an encrypted workbook: open it, and save it without a password")
	}
	return errors.New("is in the format of Excel 97-2003 (.xls): " + saveAsXLSX)
}

// afford counts memory, and returns an error if the workbook has outgrown the machine.
func (p *parts) afford(bytes int64) error {
	const step = 1 << 20
	if (p.memory+bytes)/step > p.memory/step {
		if err := host.Afford("this workbook", p.memory+bytes, smaller); err != nil {
			return err
		}
	}
	p.memory += bytes
	return nil
}

// A visitor sees each token of a part. depth is 1 for the root's tags, and offset is the token's end.
type visitor func(token xml.Token, depth int, offset int64) error

// stream returns the content of a part, after it has shown that to be whole XML.
func (p *parts) stream(ctx context.Context, name string, visit visitor) ([]byte, error) {
	f := p.files[partKey(name)]
	delete(p.files, partKey(name))
	if f == nil {
		return nil, damaged(fmt.Errorf("%s is missing", name))
	} else if f.UncompressedSize64 > uint64(maxUnpackedBytes-p.unpacked) {
		return nil, errUnpacked
	}
	size := int64(f.UncompressedSize64)
	if err := p.afford(size); err != nil {
		return nil, err
	}
	p.unpacked += size
	content, err := inflate(f)
	if err == nil {
		err = walk(ctx, content, visit)
	}
	return content, explained(ctx, name, err)
}

// load is stream for a part that is decoded at once, so that every element needs memory.
func (p *parts) load(ctx context.Context, name string, visit visitor) ([]byte, error) {
	const maxElements, elementBytes = 4 << 20, 256
	elements := 0
	content, err := p.stream(ctx, name, func(token xml.Token, depth int, offset int64) error {
		if _, is := token.(xml.StartElement); is {
			if elements++; elements > maxElements {
				return excess("too many different texts or styles")
			} else if err := p.afford(elementBytes); err != nil {
				return err
			}
		}
		return visit(token, depth, offset)
	})
	if err != nil {
		return nil, err
	}
	return content, p.afford(int64(len(content)))
}

// inflate reads a file, which must have the size and the checksum that the archive states.
func inflate(f *zip.File) ([]byte, error) {
	r, err := f.Open()
	if err != nil {
		return nil, err
	}
	content := make([]byte, f.UncompressedSize64)
	if _, err = io.ReadFull(r, content); err == nil {
		_, err = io.Copy(io.Discard, r) // the reader checks both at its end
	}
	return content, errors.Join(err, r.Close())
}

func walk(ctx context.Context, content []byte, visit visitor) error {
	const maxTokenBytes, maxDepth = 1 << 20, 64
	limited := &io.LimitedReader{R: bytes.NewReader(content)}
	d := xml.NewDecoder(limited)
	for depth, rooted := 0, false; ctx.Err() == nil; {
		limited.N = maxTokenBytes
		token, err := d.Token()
		switch {
		case limited.N == 0 || depth > maxDepth:
			return errors.New("an element is too large")
		case err == io.EOF && rooted:
			return nil
		case err != nil:
			return err
		}
		if _, starts := token.(xml.StartElement); starts {
			depth, rooted = depth+1, true
		}
		if err := visit(token, depth, d.InputOffset()); err != nil {
			return err
		}
		if _, ends := token.(xml.EndElement); ends {
			depth--
		}
	}
	return ctx.Err()
}

// attribute returns the value of an element's attribute in any namespace, or "".
func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

func isSet(e xml.StartElement, name string) bool {
	value := attribute(e, name)
	return value == "1" || value == "true"
}

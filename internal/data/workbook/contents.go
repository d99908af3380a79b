package workbook

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"path"
	"strings"

	"convoy/internal/data/sheet"
)

// contents says which part has what.
type contents struct {
	tabs                    []tab
	stylesPart, stringsPart string // may be ""
	date1904                bool
	recalculates            bool // the writer asks that formulas are computed when the file is opened
}

// tab is a worksheet before it is read.
type tab struct {
	name, part string
	hidden     bool
}

// link is a relationship of one part to another.
type link struct{ id, kind, part string }

func (p *parts) contents(ctx context.Context) (c contents, err error) {
	main, err := p.mainPart(ctx)
	if err != nil {
		return c, err
	}
	links, err := p.links(ctx, main)
	if err != nil {
		return c, err
	}
	worksheets := map[string]string{}
	for _, l := range links {
		switch present := p.files[partKey(l.part)] != nil; {
		case l.kind == "worksheet":
			worksheets[l.id] = l.part
		case l.kind == "styles" && present:
			c.stylesPart = l.part
		case l.kind == "sharedStrings" && present:
			c.stringsPart = l.part
		}
	}
	_, err = p.stream(ctx, main, func(token xml.Token, depth int, _ int64) error {
		switch e, _ := token.(xml.StartElement); {
		case e.Name.Local == "workbookPr" && depth == 2:
			c.date1904 = isSet(e, "date1904")
		case e.Name.Local == "calcPr":
			c.recalculates = isSet(e, "fullCalcOnLoad")
		case e.Name.Local == "sheet" && worksheets[attribute(e, "id")] != "": // other tabs are charts
			state := attribute(e, "state")
			c.tabs = append(c.tabs, tab{sheet.Clean(attribute(e, "name")), worksheets[attribute(e, "id")], state != "" && state != "visible"})
		}
		if len(c.tabs) > maxSheets {
			return excess(fmt.Sprintf("more than %d sheets", maxSheets))
		}
		return nil
	})
	if err == nil && len(c.tabs) == 0 {
		err = errNoWorkbook
	}
	return c, err
}

var errNoWorkbook = errors.New("is a ZIP archive without worksheets: name a table of the labels in .xlsx or CSV")

// mainPart returns the name of the part that lists the sheets.
func (p *parts) mainPart(ctx context.Context) (string, error) {
	switch {
	case p.files["content.xml"] != nil:
		return "", errors.New("is in the OpenDocument format (.ods): " + saveAsXLSX)
	case p.files["xl/workbook.bin"] != nil:
		return "", errors.New("is in Excel's binary format (.xlsb): " + saveAsXLSX)
	case p.files["index/document.iwa"] != nil:
		return "", errors.New("is in the format of Numbers: export it as .xlsx or CSV")
	case p.files["_rels/.rels"] == nil:
		return "", errNoWorkbook
	}
	links, err := p.links(ctx, "")
	if err != nil {
		return "", err
	}
	for _, l := range links {
		if l.kind == "officeDocument" {
			return l.part, nil
		}
	}
	return "", errNoWorkbook
}

// links returns the relationships of a part, or those of the whole file for "".
func (p *parts) links(ctx context.Context, from string) (all []link, err error) {
	dir, name := path.Split(from)
	_, err = p.load(ctx, dir+"_rels/"+name+".rels", func(token xml.Token, _ int, _ int64) error {
		if e, _ := token.(xml.StartElement); e.Name.Local == "Relationship" {
			target := strings.ReplaceAll(attribute(e, "Target"), `\`, "/")
			if !path.IsAbs(target) {
				target = path.Join(dir, target)
			}
			all = append(all, link{attribute(e, "Id"), path.Base(attribute(e, "Type")), strings.TrimPrefix(target, "/")})
		}
		return nil
	})
	return all, err
}

// measureStrings returns a visitor of the shared strings that fills b.strings.
func (b *book) measureStrings() visitor {
	var start int64
	return func(token xml.Token, depth int, offset int64) error {
		if e, starts := token.(xml.StartElement); starts && depth == 2 && e.Name.Local == "si" {
			start = offset
		} else if e, ends := token.(xml.EndElement); ends && depth == 2 && e.Name.Local == "si" {
			b.strings = append(b.strings, int32(offset-start))
		}
		return nil
	}
}

// checkFormats returns a visitor of the styles. Excelize searches and parses the number formats for
// every cell, and Excel allows about 250 of 255 letters.
func checkFormats() visitor {
	const maxFormats, maxCodeBytes = 4096, 1024
	formats := 0
	return func(token xml.Token, depth int, _ int64) error {
		if e, _ := token.(xml.StartElement); e.Name.Local == "numFmt" && depth == 3 {
			if formats++; formats > maxFormats || len(attribute(e, "formatCode")) > maxCodeBytes {
				return excess("too many or too long number formats")
			}
		}
		return nil
	}
}

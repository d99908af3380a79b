package datafiles

import (
	"archive/zip"
	"bytes"
	"fmt"
	"html"
	"maps"
	"slices"
	"strings"
	"testing"
)

// Tab is a worksheet: its name, further attributes such as state="hidden", and the XML inside it.
type Tab struct{ Name, Attributes, XML string }

// SheetData returns the XML of comma-separated lines as cells of text.
func SheetData(lines string) string {
	var b strings.Builder
	for line := range strings.Lines(lines) {
		b.WriteString("<row>")
		for cell := range strings.SplitSeq(strings.TrimSuffix(line, "\n"), ",") {
			fmt.Fprintf(&b, `<c t="inlineStr"><is><t>%s</t></is></c>`, html.EscapeString(cell))
		}
		b.WriteString("</row>")
	}
	return "<sheetData>" + b.String() + "</sheetData>"
}

// Spreadsheet is the attribute that gives a part of a workbook its namespace.
const Spreadsheet = `xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"`

// WorkbookParts returns the files in a workbook. A test may add xl/styles.xml and xl/sharedStrings.xml.
func WorkbookParts(tabs ...Tab) map[string]string {
	const schemas = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
	link := func(id, kind, target string) string {
		return fmt.Sprintf(`<Relationship Id=%q Type="%s/%s" Target=%q/>`, id, schemas, kind, target)
	}
	parts := map[string]string{"_rels/.rels": "<Relationships>" + link("a", "officeDocument", "xl/workbook.xml") + "</Relationships>"}
	links, sheets := link("a", "styles", "styles.xml")+link("b", "sharedStrings", "/xl/sharedStrings.xml"), ""
	for i, tab := range tabs {
		name := fmt.Sprintf("worksheets/sheet%d.xml", i+1)
		parts["xl/"+name] = "<worksheet " + Spreadsheet + ">" + tab.XML + "</worksheet>"
		links += link(name, "worksheet", name)
		sheets += fmt.Sprintf(`<sheet name="%s" r:id=%q %s/>`, html.EscapeString(tab.Name), name, tab.Attributes)
	}
	parts["xl/_rels/workbook.xml.rels"] = "<Relationships>" + links + "</Relationships>"
	parts["xl/workbook.xml"] = fmt.Sprintf(`<workbook %s xmlns:r=%q><sheets>%s</sheets></workbook>`, Spreadsheet, schemas, sheets)
	return parts
}

// Workbook returns an .xlsx file.
func Workbook(t testing.TB, tabs ...Tab) []byte { return Zip(t, WorkbookParts(tabs...)) }

// Zip returns an archive of files.
func Zip(t testing.TB, files map[string]string) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, err := w.Create(name)
		must(t, err)
		_, err = f.Write([]byte(files[name]))
		must(t, err)
	}
	must(t, w.Close())
	return b.Bytes()
}

package layouts

import (
	"encoding/json"
	"fmt"
	"html"
	"path"
	"strings"
)

// inUnreadFiles lays out storage folders whose labels are in workbooks, as in Messidor, or in nested
// JSON, as for camera traps.
func (l *Layout) inUnreadFiles() {
	l.draw()
	folder, stem := l.storageFolders(), l.blankStems()
	l.place(func(i int, _ example) string { return path.Join(folder(i), stem(i)) })
	columns := []column{{heading: pick(l, "Image name", "file", l.language.file), cell: baseName}, {heading: pick(l, "grade", "label", l.language.label), cell: firstLabel}}
	add := func(name string, content []byte) {
		l.put(name, content)
		l.unread = append(l.unread, l.say(path.Base(name)))
	}
	switch {
	case l.has(2, "nested JSON"):
		add(pick(l, "survey.json", "annotations/instances.json"), l.nestedJSON())
	case l.has(2, "a workbook in each folder"):
		for _, dir := range l.folders() {
			add(path.Join(dir, "Annotation_"+path.Base(dir)+".xlsx"), workbookOf(l.rows(within(dir), columns)))
		}
	default:
		add(pick(l, "data.xlsx", "labels.xlsx", l.language.label+".xlsx"), workbookOf(l.rows(all, columns)))
	}
}

// nestedJSON returns the labels in the form of COCO, without boxes.
func (l *Layout) nestedJSON() []byte {
	type object = map[string]any
	var images, annotations, categories []object
	for i, e := range l.examples {
		images = append(images, object{"id": i, "file_name": e.path})
		annotations = append(annotations, object{"id": i, "image_id": i, "category_id": l.classOf(e)})
	}
	for k, class := range l.classes {
		categories = append(categories, object{"id": k, "name": class})
	}
	return []byte(l.say(string(must(json.Marshal(object{"images": images, "annotations": annotations, "categories": categories})))))
}

// workbookOf returns an Office Open XML workbook with one sheet.
func workbookOf(rows [][]string) []byte {
	const (
		head    = `<?xml version="1.0" encoding="UTF-8"?>`
		schemas = "http://schemas.openxmlformats.org/"
		kind    = "application/vnd.openxmlformats-"
		main    = `xmlns="` + schemas + `spreadsheetml/2006/main"`
	)
	relation := func(what, target string) []byte {
		return fmt.Appendf(nil, `%s<Relationships xmlns="%spackage/2006/relationships"><Relationship Id="rId1" `+
			`Type="%[2]sofficeDocument/2006/relationships/%s" Target="%s"/></Relationships>`, head, schemas, what, target)
	}
	var cells strings.Builder
	for y, row := range rows {
		fmt.Fprintf(&cells, `<row r="%d">`, y+1)
		for x, cell := range row {
			fmt.Fprintf(&cells, `<c r="%c%d" t="inlineStr"><is><t>%s</t></is></c>`, 'A'+x, y+1, html.EscapeString(cell))
		}
		cells.WriteString("</row>")
	}
	return zipOf(map[string][]byte{
		"[Content_Types].xml": []byte(head + `<Types xmlns="` + schemas + `package/2006/content-types">` +
			`<Default Extension="rels" ContentType="` + kind + `package.relationships+xml"/>` +
			`<Override PartName="/xl/workbook.xml" ContentType="` + kind + `officedocument.spreadsheetml.sheet.main+xml"/>` +
			`<Override PartName="/xl/worksheets/sheet1.xml" ContentType="` + kind + `officedocument.spreadsheetml.worksheet+xml"/></Types>`),
		"_rels/.rels":                relation("officeDocument", "xl/workbook.xml"),
		"xl/_rels/workbook.xml.rels": relation("worksheet", "worksheets/sheet1.xml"),
		"xl/workbook.xml": []byte(head + `<workbook ` + main + ` xmlns:r="` + schemas + `officeDocument/2006/relationships">` +
			`<sheets><sheet name="Sheet1" sheetId="1" r:id="rId1"/></sheets></workbook>`),
		"xl/worksheets/sheet1.xml": []byte(head + `<worksheet ` + main + `><sheetData>` + cells.String() + `</sheetData></worksheet>`),
	})
}

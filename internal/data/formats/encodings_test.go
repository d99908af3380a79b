package formats_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/ianaindex"

	"convoy/data"
	"convoy/internal/data/codepage"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func encoded(t *testing.T, encoding, text string) string {
	e, err := ianaindex.IANA.Encoding(encoding)
	if err == nil {
		text, err = e.NewEncoder().String(text)
	}
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// translated renames the classes in the paths and tables of the pets.
func translated(t *testing.T, files petFiles, cat, dog, inNames, inTables string) petFiles {
	words, result := strings.NewReplacer("cat", cat, "dog", dog), petFiles{}
	for path, content := range files {
		if filepath.Ext(path) != ".png" {
			content = []byte(encoded(t, inTables, words.Replace(string(content))))
		}
		result[encoded(t, inNames, words.Replace(path))] = content
	}
	return result
}

// TestEncodings: only Western text is read without --encoding, and that flag gives the set that the same files give in UTF-8.
func TestEncodings(t *testing.T) {
	folders := pets(t, "{pet}/{n}.png", 8, nil)
	csv := pets(t, "{n}.png", 8, petFiles{"a.csv": petRows("file|label", "{n}.png|{pet}", 0, 8)})
	jsonl := pets(t, "{n}.png", 8, petFiles{"a.jsonl": petRows("", `{"file": "{n}.png", "label": "{pet}"}`, 0, 8)})
	both := pets(t, "images/{pet}{n}.png", 8, petFiles{"a.csv": petRows("file,label", "{pet}{n}.png,{pet}", 0, 8)})
	for _, c := range []struct{ cat, dog, encoding, inZIP string }{
		{"猫", "狗", "gbk", "gbk"},                // the first is valid UTF-8
		{"ポスト", "図表", "shift_jis", "shift_jis"}, // with the bytes | and \
		{"고양이", "개", "euc-kr", "euc-kr"},
		{"貓", "狗", "big5", "big5"},
		{"кошка", "рак", "windows-1251", "cp866"},
		{"кошка", "собака", "koi8-r", "koi8-r"},
		{"żółw", "łoś", "windows-1250", "cp852"},
		{"γάτα", "σκύλος", "windows-1253", "windows-1253"},
		{"Käfer", "écureuil à 20 °C", "windows-1252", "cp437"},
	} {
		in := func(files petFiles, names string) petFiles {
			return translated(t, files, c.cat, c.dog, names, c.encoding)
		}
		cases := map[string]petCase{
			"CSV": {files: in(csv, "utf-8")}, "JSON": {files: in(jsonl, "utf-8")}, "paths": {files: in(both, "utf-8")},
			"ZIP":          {files: petFiles{"a.zip": asZIP(t, in(folders, c.inZIP))}, named: "a.zip"},
			"table in ZIP": {files: petFiles{"a.zip": asZIP(t, in(both, c.inZIP))}, named: "a.zip"},
			"tar":          {files: petFiles{"a.tar": asTar(t, in(folders, c.encoding))}, named: "a.tar"},
		}
		if keepsBytes(t) {
			cases["disk"] = petCase{files: in(folders, c.encoding)}
		}
		want := digestOf(t, petCase{files: translated(t, folders, c.cat, c.dog, "utf-8", "utf-8")})
		for name, set := range cases {
			got, err := set.open(t)
			if c.encoding != "windows-1252" {
				if err == nil || !strings.Contains(err.Error(), "--encoding") {
					t.Errorf("%s in %s is not asked about: %v", name, c.encoding, err)
				}
				if set.o.Layout.Encoding = c.encoding; strings.Contains(name, "ZIP") {
					set.o.Layout.Encoding += "," + c.inZIP
				}
				got, err = set.open(t)
			}
			if err != nil || got.Manifest.Digest().String() != want {
				t.Errorf("%s in %s gives another set: %v", name, c.encoding, err)
			}
		}
	}
}

// TestOneClassInACodePage: the table's only text that is not ASCII is one short name. It is read correctly, or
// the user is told of --encoding.
func TestOneClassInACodePage(t *testing.T) {
	table := pets(t, "{n}.png", 4, petFiles{"a.csv": petRows("file,label", "{n}.png,{pet}", 0, 4)})
	for encoding, names := range map[string]string{
		"utf-8": "猫 é да Käfer", "utf-16": "猫 Käfer", "windows-1252": "piñata bœuf",
		"gbk":       "猫 牛 鸟 缺陷", // the first two are valid UTF-8
		"shift_jis": "犬 海 敵 不良", // the second and the third look like Western text
		"euc-kr":    "개 책", "big5": "貓 瑕疵", "windows-1251": "я брак",
	} {
		for name := range strings.FieldsSeq(names) {
			c := petCase{files: translated(t, table, "cat", name, "utf-8", encoding)}
			set, err := c.open(t)
			if needsFlag := !strings.HasPrefix(encoding, "utf") && encoding != "windows-1252"; needsFlag {
				told := fmt.Sprint(err)
				if err == nil {
					told = fmt.Sprint(core.NotesOf(set))
				}
				if !strings.Contains(told, "--encoding") {
					t.Errorf("%s in %s is garbled in silence: %s", name, encoding, told)
				}
				c.o.Layout.Encoding = encoding
				set, err = c.open(t)
			}
			if err != nil || !slices.Contains(set.Manifest.ClassNames, name) {
				t.Errorf("%s in %s: %v, %v", name, encoding, set, err)
			}
		}
	}
}

// TestNoTableIsUTF8ByAccidentInSilence takes each frequent character of GBK, and each pair of half-width kana of
// Shift JIS that reads as Latin text, whose bytes are valid UTF-8.
func TestNoTableIsUTF8ByAccidentInSilence(t *testing.T) {
	read := func(name, flag string) (class, notes string) {
		var d codepage.Decoder
		if err := d.Use(flag); err != nil {
			t.Fatal(err)
		}
		decode, err := d.Table(t.Context(), strings.NewReader("a.png,"+name+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(decode(strings.NewReader(name)))
		list, err := d.Check([]string{string(text)})
		return string(text), fmt.Sprint(list, err)
	}
	for encoding, leads := range map[string][2]byte{"gbk": {0xc2, 0xd7}, "shift_jis": {0xc2, 0xc9}} {
		for lead := leads[0]; lead <= leads[1]; lead++ {
			for trail := byte(0xa1); trail <= 0xbf; trail++ {
				name := string([]byte{lead, trail})
				for _, flag := range []string{"", encoding} {
					if class, notes := read(name, flag); class == name && !strings.Contains(notes, "--encoding") {
						t.Errorf("%x in %s with --encoding %q is read as %s in silence", name, encoding, flag, class)
					}
				}
			}
		}
	}
	for name, flag := range map[string]string{"α": "utf-8", "Käfer": "", "crème": "", "猫": "", "кошка": ""} {
		if class, notes := read(name, flag); class != name || strings.Contains(notes, "--encoding") {
			t.Errorf("%s in UTF-8 with --encoding %q is read as %s: %s", name, flag, class, notes)
		}
	}
}

// keepsBytes reports whether the file system takes names that are not Unicode.
func keepsBytes(t *testing.T) bool {
	dir := t.TempDir()
	if os.Mkdir(filepath.Join(dir, "\xff"), 0o755) != nil {
		return false
	}
	entries, err := os.ReadDir(dir)
	return err == nil && entries[0].Name() == "\xff"
}

func TestEncodingThatIsNotAsked(t *testing.T) {
	comments := []byte(encoded(t, "gbk", string(petRows("file,label,note", "{n}.png,{pet},狗", 0, 8))))
	sameAsFolders(t, "{pet}/{n}.png", 8, map[string]petCase{
		"comments": {files: pets(t, "{n}.png", 8, petFiles{"a.csv": comments})},
		"files":    {files: petFiles{"a.zip": asZIP(t, pets(t, "{pet}/\xb9\xb7{n}.png", 8, nil))}, named: "a.zip"},
	})
	files := translated(t, pets(t, "{n}.png", 8, petFiles{"a.csv": petRows("file,label", "{n}.png,{pet}", 0, 8)}), "猫", "狗", "utf-8", "gbk")
	if set, err := (petCase{files: files, o: data.Options{Recorded: true}}).open(t); err != nil || !slices.Equal(set.Manifest.ClassNames, []string{"¹·", "è"}) {
		t.Errorf("a run's job file gives %v, %v", set, err)
	}
	_, err := petCase{files: files}.open(t)
	datafiles.CheckError(t, err, []string{"they are 狗, 猫", "--encoding gbk"})
	_, err = petCase{files: files, o: data.Options{Layout: job.Layout{Encoding: "klingon"}}}.open(t)
	datafiles.CheckError(t, err, []string{"klingon", "shift_jis"})
}

// TestANamedEncodingIsObeyed: the bytes of 路 and 楼 in GBK are those of · and ¥ in UTF-8.
func TestANamedEncodingIsObeyed(t *testing.T) {
	files := translated(t, pets(t, "{n}.png", 8, petFiles{"a.csv": petRows("file,label", "{n}.png,{pet}", 0, 8)}), "路", "楼", "utf-8", "gbk")
	classes := func(rules job.DataRules) string {
		set, err := petCase{files: files, o: data.Options{Layout: job.Layout{Encoding: "gbk"}, Rules: rules}}.open(t)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(set.Manifest.ClassNames)
	}
	if current, first := classes(job.CurrentDataRules), classes(job.FirstDataRules); current != "[楼 路]" || first != "[¥ ·]" {
		t.Errorf("the classes are %s, and %s under the first rules", current, first)
	}
	files["a.csv"] = append([]byte("\ufeff"), files["a.csv"]...)
	if marked := classes(job.CurrentDataRules); marked != "[¥ ·]" {
		t.Errorf("with a byte order mark the classes are %s", marked)
	}
}

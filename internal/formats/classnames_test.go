package formats_test

import (
	"slices"
	"strings"
	"testing"

	"convoy/internal/formats/classnames"
)

var forms = map[string]bool{ // whether the form has synsets
	"tench, Tinca\ncafé\ncrane\n":                                                                                                      false,
	"\ufefftench, Tinca \r\n\r\ncafé\r\ncrane":                                                                                         false,
	"\"tench, Tinca\"\rcaf\xe9\rcrane\r":                                                                                               false,
	"2 crane\n0 tench, Tinca\n1 café":                                                                                                  false,
	"1,\"tench, Tinca\"\n2,café\n3,crane":                                                                                              false,
	"{0: 'tench, Tinca',\n 1: \"café\",\n 2: 'crane'}":                                                                                 false,
	"n01440764 tench, Tinca\nn01443537\tcafé\nn01484850 crane":                                                                         true,
	",0,\"tench, Tinca\",\n,,,\n,1,café,\n,2,crane,":                                                                                   false,
	"```\nn01440764\u00a0tench, Tinca\nn01443537 café\nn01484850 crane\n```":                                                           true,
	`["tench, Tinca", "café", "crane"]`:                                                                                                false,
	`{"2": "crane", "0": "tench, Tinca", "1": "café"}`:                                                                                 false,
	`{"crane": 2, "tench, Tinca": 0, "café": 1}`:                                                                                       false,
	`{"model_type": "resnet", "id2label": {"0": "tench, Tinca", "1": "café", "2": "crane"}}`:                                           false,
	`{"0": ["n01440764", "tench, Tinca"], "1": ["n01443537", "café"], "2": ["n01484850", "crane"]}`:                                    true,
	`{"n01484850": "crane", "n01440764": "tench, Tinca", "n01443537": "café"}`:                                                         true,
	`{"label_names": ["n01440764", "b", "c"], "label_descriptions": {"n01440764": "tench, Tinca", "b": "café", "c": "crane"}}`:         true,
	"\xff\xfet\x00e\x00n\x00c\x00h\x00,\x00 \x00T\x00i\x00n\x00c\x00a\x00\n\x00c\x00a\x00f\x00\xe9\x00\n\x00c\x00r\x00a\x00n\x00e\x00": false,
}

func TestClassNamesForms(t *testing.T) {
	for text, synsets := range forms {
		l, err := classnames.Read(strings.NewReader(text), 3)
		if err != nil || !slices.Equal(l.Names, []string{"tench, Tinca", "café", "crane"}) || synsets != (len(l.IDs) == 3 && l.IDs[0] == "n01440764") {
			t.Errorf("%q gives %v, %v", text, l, err)
		}
	}
	for _, names := range [][]string{{"20 km/h", "30 km/h", "50 km/h"}, {"2", "0", "1"}, {"[none]", "a", "a"}, {"n01440764", "n01443537", "n01484850"}} {
		if l, err := classnames.Read(strings.NewReader(strings.Join(names, "\n")), 3); err != nil || !slices.Equal(l.Names, names) {
			t.Errorf("%q gives %v, %v", names, l, err)
		}
	}
}

func TestClassNamesRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "it has 0 names, but the network has 3 classes",
		"a\nb":                         "it has 2 names",
		"background\na\nb\nc":          `remove the first, "background"`,
		"0 a\n1 b\n1 c":                `the number "1"`,
		`["a", "", "c"]`:               "class 1 has no name",
		`["a", 1, "c"]`:                "not a name",
		"[\"a\",\n\"b\",\n\"c\",]":     "not valid JSON",
		`{"architecture": "resnet18"}`: "no names of classes",
		"\x89PNG\r\n\x1a\n\x01\nb":     "not a text file",
	} {
		if l, err := classnames.Read(strings.NewReader(text), 3); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, %v; want an error with %q", text, l, err, want)
		}
	}
}

func FuzzClassNamesRead(f *testing.F) {
	for text := range forms {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if l, err := classnames.Read(strings.NewReader(text), 3); err == nil && (len(l.Names) != 3 || l.IDs != nil && len(l.IDs) != 3) {
			t.Errorf("%v for 3 classes", l)
		}
	})
}

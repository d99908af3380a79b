package formats_test

import (
	"reflect"
	"testing"

	"convoy/internal/formats/pickle"
)

var examples = map[string]any{
	"\x8a\x00.":                          0,
	"\x8a\x02\x00\xff.":                  -256,
	"\x8a\x09123456789.":                 pickle.Long("123456789"),
	"G\x3f\xe0\x00\x00\x00\x00\x00\x00.": 0.5,
	"\x8f(K\x01K\x02\x90.":               &pickle.List{Items: []any{1, 2}},
	"\x8b\x09\x00\x00\x00123456789.":     pickle.Long("123456789"),
	"ca\nB\nN\x85}\x92.":                 &pickle.Call{Function: "a.B", Args: pickle.Tuple{nil}},
	"(K\x01ia\nB\n.":                     &pickle.Call{Function: "a.B", Args: pickle.Tuple{1}},
	"(\x83\x07\x01K\x01o.":               &pickle.Call{Function: "copyreg.extension263", Args: pickle.Tuple{1}},
	"K\x012\x86K\x020(0(NN1.":            pickle.Tuple{1, 1},
	"\x97\x98.":                          pickle.Reference{},
	"Pkey\n.":                            pickle.Reference{ID: "key"},
	"(I01\nI4294967296\nL-18446744073709551616L\nF0.5\nl.": &pickle.List{Items: []any{true, 1 << 32, pickle.Long("\x00\x00\x00\x00\x00\x00\x00\x00\xff"), 0.5}},
	"(S'\\'\\xff'\np1\nV\xe4\\u732b\ng1\nNd.":              &pickle.Dict{Items: []any{[]byte("'\xff"), "ä猫", []byte("'\xff"), nil}},
	"K\x07Q.":                           pickle.Reference{ID: 7},
	"ca\nB\nN\x85\x81K\x01K\x02s\x88b.": &pickle.Call{Function: "a.B", Args: pickle.Tuple{nil}, State: true, Items: []any{1, 2}},
}

func TestPickleRead(t *testing.T) {
	for b, want := range examples {
		if p, err := pickle.Read([]byte(b + "more")); err != nil || p.Len != len(b) || !reflect.DeepEqual(p.Value, want) {
			t.Errorf("%q: %+v, %v, want %v", b, p, err, want)
		}
	}
}

// FuzzPickleRead checks that a pickle needs exactly the bytes that Read reports.
func FuzzPickleRead(f *testing.F) {
	for b := range examples {
		f.Add([]byte(b))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := pickle.Read(b)
		if err != nil {
			return
		}
		_, whole := pickle.Read(b[:p.Len])
		if _, cut := pickle.Read(b[:p.Len-1]); whole != nil || cut == nil {
			t.Errorf("%d bytes: %v; one less: %v", p.Len, whole, cut)
		}
	})
}

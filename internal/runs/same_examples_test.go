package runs

import (
	"fmt"
	"testing"

	"convoy/api"
)

func TestSameExamples(t *testing.T) {
	digests := func(labels, files string) *api.ExampleDigests {
		return &api.ExampleDigests{Labels: []byte(labels), Files: []byte(files)}
	}
	sets := 0
	// Each job has a stored set of its own.
	scored := func(dir string, test, folds *api.ExampleDigests) *api.JobStatus {
		counts := map[bool]int{true: 5}
		sets++
		return &api.JobStatus{
			Recipe:  fmt.Sprintf(`{"data":{"manifest":"%d","test":%d,"folds":%d}}`, sets, counts[test != nil], counts[folds != nil]),
			JobFile: "model: lenet\ndata: {dir: " + dir + "}", Copies: &api.Copies{TestDigests: test, FoldDigests: folds},
		}
	}
	photos, unread, earlier := digests("l", "f"), digests("l", ""), &api.JobStatus{Recipe: `{"data":{"manifest":"m","test":5}}`}
	for name, c := range map[string]struct {
		a, b *api.JobStatus
		want bool
	}{
		"one stored set":                   {earlier, earlier, true},
		"no digests":                       {earlier, scored("a", photos, nil), false},
		"a copy of the folder":             {scored("a", photos, nil), scored("b", photos, nil), true},
		"other labels":                     {scored("a", photos, nil), scored("a", digests("other", "f"), nil), false},
		"other images with the same names": {scored("a", photos, nil), scored("a", digests("l", "other"), nil), false},
		"one archive":                      {scored("a", unread, nil), scored("a", unread, nil), true},
		"two archives":                     {scored("a", unread, nil), scored("b", unread, nil), false},
		"folds":                            {scored("a", nil, photos), scored("a", nil, photos), true},
		"folds and a test":                 {scored("a", nil, photos), scored("a", photos, nil), false},
		"folds beside the same test":       {scored("a", photos, digests("t", "t")), scored("a", photos, nil), true},
		"other folds beside the same test": {scored("a", photos, digests("t", "t")), scored("a", photos, digests("u", "u")), false},
	} {
		if got, note := SameExamples(c.a, c.b), DataDiffers([]*api.JobStatus{c.a, c.b}); got != c.want || (note == "") != c.want {
			t.Errorf("%s: %t with the note %q", name, got, note)
		}
	}
}

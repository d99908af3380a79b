package weights

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"

	"convoy/nn"
)

// A rule rewrites the name of a layer.
type rule struct {
	pattern *regexp.Regexp
	with    string
}

func rewrite(name string, rules []rule) string {
	for _, r := range rules {
		name = r.pattern.ReplaceAllString(name, r.with)
	}
	return name
}

// spellings turn other names into torchvision's.
var spellings = []rule{
	{regexp.MustCompile(`(^|\.)((module|_orig_mod)\.)+`), "$1"},             // DataParallel and torch.compile
	{regexp.MustCompile(`(denselayer\d+\.(?:norm|conv))\.([12])$`), "$1$2"}, // the published DenseNets
	{regexp.MustCompile(`^pre_logits\.fc1$`), "classifier.0"},               // timm's VGG
	{regexp.MustCompile(`^pre_logits\.fc2$`), "classifier.3"},
	{regexp.MustCompile(`^head\.fc$`), "classifier.6"},
}

// timmPlaces replace the words in timm's MobileNetV2, which begins with conv_stem, by numbers
// that give the order of the layers.
var timmPlaces = []rule{
	{regexp.MustCompile(`^(conv_stem|bn1)$`), "0"},
	{regexp.MustCompile(`^(conv_head|bn2)$`), "2"},
	{regexp.MustCompile(`^(blocks\.0\.0\.conv)_pw$`), "${1}3"},
	{regexp.MustCompile(`\.conv_pw$`), ".conv1"},
	{regexp.MustCompile(`\.conv_dw$`), ".conv2"},
	{regexp.MustCompile(`\.conv_pwl$`), ".conv3"},
	{regexp.MustCompile(`^blocks\.`), "1."},
}

var token = regexp.MustCompile(`\d+|[^\d.]+`)

// placesOf cuts the names of a file's layers into words and numbers, for comparePlaces.
func placesOf(file []*layer) map[*layer][]string {
	var rules []rule
	if slices.ContainsFunc(file, func(l *layer) bool { return rewrite(l.name, spellings) == "conv_stem" }) {
		rules = timmPlaces
	}
	all := map[*layer][]string{}
	for _, l := range file {
		all[l] = token.FindAllString(rewrite(rewrite(l.name, spellings), rules), -1)
	}
	return all
}

// comparePlaces sorts conv2 before conv10. The order is certain if numbers decide it.
func comparePlaces(a, b []string) (order int, certain bool) {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case numbered(a[i]) && numbered(b[i]):
			return cmp.Or(cmp.Compare(len(a[i]), len(b[i])), cmp.Compare(a[i], b[i])), true
		default:
			return cmp.Compare(a[i], b[i]), false
		}
	}
	return cmp.Compare(len(a), len(b)), false
}

// numbered reports whether a name begins with a position in a sequence.
func numbered(name string) bool { return name != "" && name[0] >= '0' && name[0] <= '9' }

// sectioned returns a function that names the layers of a flat network as torchvision's VGG
// does: features.N before Flatten, and classifier.N after it.
func sectioned(net *nn.Net) func(layer string) string {
	infos := net.Layers()
	flatten := slices.IndexFunc(infos, func(i nn.Info) bool { return i.Type == "flatten" })
	return func(layer string) string {
		n, err := strconv.Atoi(layer)
		switch {
		case err != nil || flatten < 0 || infos[flatten].Name != strconv.Itoa(flatten):
			return layer
		case n < flatten:
			return "features." + layer
		}
		return "classifier." + strconv.Itoa(n-flatten-1)
	}
}

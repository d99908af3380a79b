package layouts

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
)

// Words says how a layout spells its undocumented words.
type Words string

// The two spellings of each layout.
const (
	Real     Words = "real"
	Nonsense Words = "nonsense"
)

// Names of classes.
var (
	ordinary = [][]string{{"cat", "dog"}, {"mole", "wart", "scar"}, {"Crazing", "Patches", "Scratches", "Inclusion"}, {"great_dane", "pug", "shiba_inu"}}
	numbers  = strings.Fields("0 1 2 3 4 5 6 7 8 9 10 11")
	awkward  = [][]string{
		{"(0, 2)", "(4, 6)", "(8, 12)"},
		{"tench, Tinca tinca", "goldfish, Carassius auratus", "stingray"},
		{"red apple", "green apple", "red pepper", "green pepper"},
		{"None", "Mild", "Severe"},
		{"NA", "EU", "SA"},
		{"1.1", "1.10", "1.2"},
		{"C", "C++", "C#"},
		{"-1", "0", "1"},
		{"train", "car", "plane"},
		{"mask", "no_mask"},
		{"it's", "a&b", "100%"},
		{"with_mask", "without_mask"},
		{"part1", "part2"},
		{"patient_1", "patient_2", "patient_3"},
		{"2023-11-05", "2024-05-01", "2024-05-02"},
		{"anna", "ben", "chris"},
		{"left", "right"},
	}
	// Some file systems cannot tell these apart, so only tables have them.
	cased = [][]string{{"a", "A", "b", "B"}, {"Cardigan", "cardigan", "poncho"}}
	// Repositories have folders with these names.
	projectLike = []string{"fig", "docs", "raw", "image", "sample", "unsorted", "assets", "results"}
	// These have a second meaning among data sets.
	ambiguous = []string{"mask", "test tube", "patient", "thumb", "edge", "camera", "set square", "drive", "label"}
)

// language has the words for a set's parts in a language other than English.
type language struct {
	legacy             encoding.Encoding // in which old programs store them
	classes            []string
	splits             []string // training, test, validation
	file, label, split string   // headings
	images, part, mask string
	copy               string
	credits            []string // the table, and its headings for authors and licences
}

func languageOf(legacy encoding.Encoding, classes, splits, others, credits string) language {
	w := strings.Fields(others)
	return language{legacy, strings.Fields(classes), strings.Fields(splits), w[0], w[1], w[2], w[3], w[4], w[5], w[6], strings.Fields(credits)}
}

var languages = []language{
	languageOf(charmap.Windows1252, "Käfer Möwe Kröte", "Lernen Prüfung Kontrolle", "Datei Klasse Menge Bilder Teil Maske Kopie", "Quellen Urheber Lizenz"),
	languageOf(charmap.Windows1252, "écureuil chèvre âne", "entraînement test validation", "fichier étiquette ensemble clichés partie masque copie", "crédits auteur droits"),
	languageOf(charmap.Windows1252, "ratón araña pájaro", "entrenamiento prueba validacion", "archivo etiqueta conjunto imágenes parte máscara copia", "creditos autor licencia"),
	languageOf(charmap.Windows1252, "cão pássaro leão", "treino teste validação", "arquivo rótulo divisão imagens lote máscara cópia", "créditos autor licença"),
	languageOf(charmap.Windows1252, "kucing anjing burung", "latih uji validasi", "berkas kelas bagian gambar kelompok topeng salinan", "sumber pembuat lisensi"),
	languageOf(charmap.Windows1251, "кошка собака птица", "обучение тест проверка", "файл метка выборка снимки часть маска копия", "источники автор лицензия"),
	languageOf(simplifiedchinese.GBK, "猫 狗 小鸟", "训练集 测试集 验证集", "文件 标签 划分 图片 部分 掩码 副本", "来源 作者 许可"),
	languageOf(japanese.ShiftJIS, "ねこ いぬ 表示", "学習 テスト 検証", "ファイル ラベル 分割 画像 パート マスク コピー", "出典 作者 ライセンス"),
	languageOf(korean.EUCKR, "고양이 강아지", "학습 시험 검증", "파일 라벨 분할 사진 부분 마스크 복사본", "출처 저자 라이선스"),
}

// documented has the words whose meaning the manual promises.
var documented = strings.Fields(`train training test testing val valid validation
	label labels class category file filename path image image_id split metadata`)

func isDocumented(word string) bool { return slices.Contains(documented, strings.ToLower(word)) }

// token matches a word, or in its group a piece of syntax such as a file's ending.
var token = regexp.MustCompile(`(\.(?:png|csv|jsonl|json|txt|cls|xmp|xlsx|tar|md|py|DS_Store)\b|https:)|image_id|\pL+`)

// say spells a text in the layout's words. Nonsense keeps the length, the case and the script of each
// word, and equal words stay equal.
func (l *Layout) say(text string) string {
	if l.cipher == nil {
		return text
	}
	said, end := strings.Builder{}, 0
	for _, at := range token.FindAllStringSubmatchIndex(text, -1) {
		if word, syntax := text[at[0]:at[1]], at[2] >= 0; !syntax && !isDocumented(word) {
			said.WriteString(text[end:at[0]] + strings.Map(func(r rune) rune { return l.cipher[r] }, word))
			end = at[1]
		}
	}
	return said.String() + text[end:]
}

// cipherOf shifts the letters of ASCII among themselves, and likewise the language's other letters.
func cipherOf(seed int, in language) map[rune]rune {
	in.legacy = nil
	foreign := slices.DeleteFunc([]rune(strings.ToLower(fmt.Sprint(in))), func(r rune) bool { return r <= unicode.MaxASCII })
	slices.Sort(foreign)
	cipher := map[rune]rune{}
	for _, ring := range [][]rune{[]rune("abcdefghijklmnopqrstuvwxyz"), slices.Compact(foreign)} {
		for i, r := range ring {
			to := ring[(i+1+seed%max(len(ring)-1, 1))%len(ring)]
			cipher[unicode.ToUpper(r)] = unicode.ToUpper(to)
			cipher[r] = to
		}
	}
	return cipher
}

// arbitrary returns a name that no language has.
func (l *Layout) arbitrary() string {
	name := make([]byte, 6+l.random.IntN(4))
	for i := range name {
		name[i] = byte('a' + l.random.IntN(26))
	}
	return string(name)
}

// chooseClasses may replace the ordinary names of the classes. awkwardly decides on names that can be
// mistaken for something else, and the result says whether it has.
func (l *Layout) chooseClasses(awkwardly func(n int, trait string) bool, lists [][]string) bool {
	switch {
	case awkwardly(4, "awkward classes"):
		l.classes = pick(l, lists...)
		return true
	case awkwardly(5, "classes with a second meaning"):
		words := slices.Concat(projectLike, ambiguous)
		l.classes = slices.Clone(l.classes[:l.random.IntN(3)])
		for _, k := range l.random.Perm(len(words))[:2] {
			l.classes = append(l.classes, words[k])
		}
		return true
	case l.has(4, "foreign classes"):
		l.classes = l.language.classes
	case l.has(3, "numbers or phrases"):
		l.classes = pick(l, numbers[:2], numbers[1:4], numbers, []string{"golden retriever", "pug", "border collie"})
	case l.has(3, "arbitrary classes"):
		l.classes = []string{l.arbitrary(), l.arbitrary(), l.arbitrary(), l.arbitrary()}[:2+l.random.IntN(3)]
	}
	return false
}

var digits = regexp.MustCompile(`-?[0-9]+`)

func differOnlyInNumbers(names []string) bool {
	first := digits.ReplaceAllString(names[0], "")
	return !slices.ContainsFunc(names, func(name string) bool { return digits.ReplaceAllString(name, "") != first })
}

// shareAWord reports whether two of the names have a word or a number in common.
func shareAWord(names []string) bool {
	var all []string
	for _, name := range names {
		all = slices.Concat(all, token.FindAllString(name, -1), digits.FindAllString(name, -1))
	}
	slices.Sort(all)
	return len(slices.Compact(slices.Clone(all))) < len(all)
}

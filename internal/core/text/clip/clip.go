// Package clip shortens text for one line of a report.
package clip

// To returns text if it has no more characters than limit, and otherwise that many and an ellipsis.
func To(text string, limit int) string {
	if runes := []rune(text); len(runes) > limit {
		return string(runes[:limit]) + "…"
	}
	return text
}

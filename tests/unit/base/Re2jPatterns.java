import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.nio.charset.StandardCharsets;
import java.util.Random;

/**
 * Writes re2j_patterns.tsv: generated patterns, with the answers of RE2/J.
 *
 * <p>java -Xss500m -cp re2j-1.8.jar Re2jPatterns.java 1 1500 (seed, number of patterns; Kafka has the jar)
 *
 * <p>A line has the pattern, and then "!" with the error, or a 0 or 1 for each text. The first line has the
 * texts. Bytes that are not printable ASCII are written as %XX.
 */
public class Re2jPatterns {
    static final String[] TEXTS = {
        "", "a", "A", "b", "k", "K", "s", "1", "-", "_", ".", "{", "]", "\n", "aa", "ab", "aA", "ba", "a1", "a-", "a.b",
        "a\n", "\na", "aab", "abab", "a{", "a{,2}", "\u00e9", "\u00c9", "a\u00e9", "\u212a", "\u03b1", "\ud83d\ude01",
        "a".repeat(30), "a".repeat(60), "a".repeat(121), "a".repeat(240), "a".repeat(249), "ab".repeat(60),
        "aab".repeat(40),
    };
    static final String[] ATOMS = {
        "a", "a", "a", "b", "A", "k", "1", "-", "\u00e9", "\u212a", "\u017f", "\ud83d\ude01", ".", "\\.", "\\_", "\\\u00e9",
        "\\d", "\\D", "\\w", "\\W", "\\s", "\\S", "\\pL", "\\PL", "\\p{Lu}", "\\p{^Lu}", "\\P{^Latin}", "\\p{Greek}",
        "\\p{Common}", "\\p{Any}", "\\p{Unknown}", "\\p{Cs}", "\\pP", "\\x61", "\\x{e9}", "\\x{D800}", "\\141", "\\0", "\\n",
        "[ab]", "[^a]", "[a-z]", "[Aa]", "[]a]", "[a-]", "[\\d-a]", "[^\\pL.]", "[[:alpha:]]", "[[:^lower:]-]", "[^\\W]",
        "[k-\u00e9]", "^", "$", "\\A", "\\z", "\\b", "\\B", "\\Qa.\\E", "\\Q\\E", "(?i)", "(?s)", "(?m)", "(?-i)", "(?U)", "(?)",
    };
    static final String[] DEBRIS = {
        "(", ")", "[", "]", "[^", "{", "}", "\\", "*", "+", "?", "|", "-", ":", ",", "(?", "(?P<", "(?<", ">", "(?<n>a)",
        "(?P<n>b)", "(?P<\u00e9>a)", "(?=", "(?i-", "(?-)", "[:", ":]", "[[:x:]]", "\\C", "\\Z", "\\E", "\\Q", "\\1", "\\8", "\\x",
        "\\x{", "\\x{110000}", "\\p", "\\p{", "\\p{Adlam}", "{,2}", "{01}", "{2,1}", "{1001}", "{1000000000}", "{2", "[b-a]",
    };
    static final String[] COUNTS = {
        "*", "+", "?", "*?", "{0}", "{1}", "{2}", "{2,}", "{0,2}", "{1,3}?", "{30}", "{0,40}", "{1,60}", "{2,120}", "{0,300}",
    };
    static final String[] GROUPS = {"(", "(?:", "(?i:", "(?s-i:"};
    static final String[] CHOSEN = {
        "(a{40}){40}", "(a{1,40}){1,40}", "((a{1,11}){11}){1,11}", "(a{2}){0,501}", "((a?){100}){100}", "(a{0,100}){100,}",
        "(a{1000}){1000}", "(.{1,1000}){1,1000}", "\\pL{1000}|a", "([a-z]{1,63}\\.?){1,127}", "(\\pL{1,50}-?){2,30}",
        "(a{1,2}b){40}(b{0,30}){40}", "(((a{0,2}){0,2}){0,30}){0,15}", "a*(?i)*", "{*", "a*{", "a)", "\\C", "\\Qa",
        "a|[Aa]", "aa|a[Aa]", "(b|a)|(?i:a)",
    };
    static Random random;

    static String any(String[] list) {
        return list[random.nextInt(list.length)];
    }

    static String pattern(int depth, boolean damaged) {
        StringBuilder out = new StringBuilder();
        for (int n = 1 + random.nextInt(depth == 0 ? 3 : 2); n > 0; n--) {
            if (depth < 2 && random.nextInt(3) == 0) out.append(any(GROUPS) + pattern(depth + 1, damaged) + ")");
            else out.append(any(ATOMS));
            if (random.nextInt(2) == 0) out.append(any(COUNTS));
            if (n > 1 && random.nextInt(3) == 0) out.append("|");
            while (damaged && random.nextInt(3) == 0) out.append(any(DEBRIS));
        }
        return out.toString();
    }

    static String escaped(String text) {
        StringBuilder out = new StringBuilder();
        for (byte b : text.getBytes(StandardCharsets.UTF_8))
            out.append(b < 32 || b == '%' ? String.format("%%%02X", b & 255) : String.valueOf((char) b));
        return out.toString();
    }

    static void answer(String pattern) {
        StringBuilder line = new StringBuilder(escaped(pattern) + "\t");
        try {
            Pattern compiled = Pattern.compile(pattern);
            if (compiled.programSize() > 50_000 && !java.util.List.of(CHOSEN).contains(pattern)) return;
            for (String text : TEXTS) line.append(compiled.matches(text) ? 1 : 0);
        } catch (PatternSyntaxException e) {
            line.append("!" + e.getDescription());
        } catch (StackOverflowError | OutOfMemoryError e) {
            return;
        }
        System.out.println(line);
    }

    public static void main(String[] args) {
        random = new Random(Long.parseLong(args[0]));
        System.out.println(String.join("\t", java.util.Arrays.stream(TEXTS).map(Re2jPatterns::escaped).toList()));
        for (String pattern : CHOSEN) answer(pattern);
        for (int i = Integer.parseInt(args[1]); i > 0; i--) answer(pattern(0, i % 3 == 0));
    }
}

// Generates patterns, and records what java.util.regex says about them, for test_java_patterns.c:
//
//     java JavaPatterns.java 1 1500 > java_patterns.tsv          (seed, number of patterns)
//
// A line has, separated by tabs: "everyday" (it must be accepted), "valid" or "invalid"; the pattern; a replacement.
// Then, for each text: the text; 1 if it matches as a whole; the result of replaceAll with "<$0>"; the result with the
// replacement, or "!" if Java refuses that. Control characters, % and ! are written as %XX.
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;

public class JavaPatterns {
    // Pattern, replacement, texts.
    static final String[][] EVERYDAY = {
        {"^CN=(?<user>[^,]+).*$", "${user}", "CN=alice,O=Example", "O=Example"},
        {"^CN=([\\w-.]+),.*$", "$1", "CN=a-b.c,O=x", "CN=a/b,O=x"},
        {"^.*[Cc][Nn]=([a-zA-Z0-9._-]*).*$", "$1", "OU=x,cn=JBoss.7"},
        {"^(?:OU=([^,]+),)*CN=(.*?)(?:,.*)?$", "$2@$1", "OU=a,OU=b,CN=c,O=d", "CN=c"},
        {"^CN=(\\p{Alnum}+)(\\.\\p{Lower}+)*$", "$1$2", "CN=h1.example.org", "CN=\u00e4"},
        {"CN=([\\p{IsAlphabetic}\\s]+)", "\\$$1", "CN=J\u00fcrgen M", "CN=1"},
        {"(?i)^cn=(\u00e4.*)$", "$1", "CN=\u00e4b", "CN=\u00c4b"},
        {"(?iu)^cn=(\u00e4[a-z]*)$", "$1", "CN=\u00e4b", "CN=\u00c4B"},
        {"(?U)\\w+", "x", "\u00e4b", "a-b"},
        {"(?x) CN = ( [a-z ]+ ) # the user", "$1", "CN=ab", "CN=a b"},
        {"[a-z&&[^aeiou]]+", "x", "xyz", "abc", "&]"},
        {"[a-c[x-z]]+", "x", "ax", "a]", "["},
        {"[[:alpha:]]+", "x", "pal:", "xyz"},
        {"(?!__).*(?<!\\.dlq)", "x", "orders", "__consumer_offsets", "orders.dlq"},
        {"orders\\.(eu|us)-\\d{1,3}", "$1", "orders.eu-12", "orders.eu-1234"},
        {"\\Qa.b\\E\\u002d\\0101.", "x", "a.b-Az", "a.b-A\r", "a.b-A\u2028"},
        {".*\\bprod\\b.*", "x", "eu-prod-1", "production"},
        {"(\\w+)-\\1", "$1", "ab-ab", "ab-a"},
    };

    static final String[] CHARACTERS = {"a", "a", "a", "b", "b", "c", "A", "B", "k", "s", "I", "1", "-", ".", ",", "_", " ", "&", "]", "^",
        "#", "\n", "\r", "\u0085", "\u00a0", "\u00e4", "\u00c4", "\u017f", "\u212a", "\u0131", "\u03c3", "\u03c2", "\u0663", "\u2028"};
    static final String[] ESCAPES = ("d D w W s S h H v V n r t e . - ] [ \\ & ^ $ # x61 x{e4} u0041 0141 012 cJ Qa.\\E Q]\\E Q\\E pL PL "
        + "p{Lu} P{Ll} p{Alpha} p{Lower} P{Upper} p{Punct} p{Space} p{Alnum} p{Graph} p{Print} p{Blank} p{XDigit} p{Cntrl} p{ASCII} p{IsL} "
        + "p{IsLatin} p{sc=Greek} p{IsAlphabetic} p{IsDigit} p{IsLowercase} p{IsWhite_Space} p{IsPunct} p{gc=Nd} p{javaLowerCase} p{L1}").split(" ");
    static final String[] ANCHORS = {"^", "$", "^", "$", "\\A", "\\z", "\\Z", "\\b", "\\B"};
    static final String[] OPENINGS = {"(", "(", "(", "(", "(?:", "(?:", "(?<n>", "(?<m1>", "(?=", "(?!", "(?<=", "(?<!", "(?>", "(?i:", "(?-i:"};
    static final String[] FLAGS = {"(?i)", "(?i)", "(?m)", "(?s)", "(?d)", "(?x)", "(?iu)", "(?U)", "(?iU)", "(?md)", "(?s-i)"};
    static final String[] QUANTIFIERS = {"*", "*", "+", "+", "?", "?", "{2}", "{0,2}", "{1,}", "{2,}", "{1,3}", "{0}", "{1}"};
    static final String[] NOISE = {"(", ")", "[", "]", "{", "}", "\\", "-", "&&", "^", "?", "*", "+", "|", " ", "#", "\\Q", "\\E", "\\R", "\\K",
        "(?P<n>", "(?#", "(*F)", "[:alpha:]", "{,2}", "\\g1", "\\p{InGreek}", "\\8", "0"};
    static final String[] REFERENCES = {"$1", "$1", "$1", "$2", "$3", "$12", "$01", "${n}", "${m1}", "\\$", "\\\\", "x", "$", "${1}", "\\"};

    static Random random;

    static String any(String[] of) { return of[random.nextInt(of.length)]; }

    static boolean oneIn(int n) { return random.nextInt(n) == 0; }

    static String character() { return CHARACTERS[random.nextInt(oneIn(3) ? CHARACTERS.length : 6)]; }

    static String characterClass(int depth) {
        StringBuilder out = new StringBuilder(oneIn(4) ? "[^" : "[");
        for (int n = 1 + random.nextInt(4); n > 0; n--) {
            switch (random.nextInt(12)) {
                case 0, 1 -> out.append("\\").append(any(ESCAPES));
                case 2, 3 -> out.append(any(new String[] {"a-c", "A-Z", "a-z", "0-9", " -a", "\u00c0-\u00ff"}));
                case 4 -> out.append("-");
                case 5 -> out.append(depth < 2 ? characterClass(depth + 1) : "a");
                case 6 -> out.append(character()).append("&&").append(depth < 2 && oneIn(2) ? characterClass(depth + 1) : "a-b");
                default -> out.append(character());
            }
        }
        return out.append("]").toString();
    }

    static String pattern(int depth) {
        StringBuilder out = new StringBuilder();
        for (int n = random.nextInt(depth == 0 ? 4 : 3) + (oneIn(8) ? 0 : 1); n > 0; n--) {
            if (oneIn(12)) out.append(any(FLAGS));
            switch (random.nextInt(14)) {
                case 0, 1, 2, 3 -> out.append(depth < 3 ? any(OPENINGS) + pattern(depth + 1) + ")" : "a");
                case 4, 5 -> out.append(characterClass(0));
                case 6 -> out.append("\\").append(any(ESCAPES));
                case 7 -> out.append(depth == 0 && out.indexOf("(") >= 0 ? any(new String[] {"\\1", "\\2", "\\k<n>"}) : any(ANCHORS));
                case 8 -> out.append(oneIn(3) ? any(ANCHORS) : ".");
                default -> out.append(character());
            }
            if (oneIn(3)) out.append(any(QUANTIFIERS)).append(any(new String[] {"", "", "", "", "?", "+"}));
            if (oneIn(8)) out.append("|");
        }
        return out.toString();
    }

    // Up to three texts that match, and three others.
    static List<String> texts(Pattern pattern) {
        List<String> texts = new ArrayList<>();
        int[] room = {3, 3};
        boolean hasBoundary = pattern.pattern().matches("(?s).*\\\\[bB].*"); // beyond ASCII, \b changed in Java 19
        for (int i = 0; i < 200 && room[0] + room[1] > 0; i++) {
            StringBuilder built = new StringBuilder();
            for (int n = random.nextInt(6); n > 0; n--) built.append(character());
            String text = hasBoundary ? built.toString().replaceAll("\\P{ASCII}", "") : built.toString();
            int kind = pattern.matcher(text).matches() ? 1 : 0;
            if (room[kind] == 0 || texts.contains(text)) continue;
            room[kind]--;
            texts.add(text);
        }
        return texts;
    }

    static String escaped(String text) {
        return Pattern.compile("[\\p{Cntrl}%!]").matcher(text).replaceAll(m -> String.format("%%%02X", (int) m.group().charAt(0)));
    }

    static String line(String kind, Pattern pattern, String replacement, List<String> texts) {
        List<String> fields = new ArrayList<>(List.of(kind, escaped(pattern.pattern()), escaped(replacement)));
        for (String text : texts) {
            fields.add(escaped(text));
            fields.add(pattern.matcher(text).matches() ? "1" : "0");
            fields.add(escaped(pattern.matcher(text).replaceAll("<$0>")));
            try {
                fields.add(escaped(pattern.matcher(text).replaceAll(replacement)));
            } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
                fields.add("!");
            }
        }
        return String.join("\t", fields);
    }

    public static void main(String[] words) {
        PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
        random = new Random(Long.parseLong(words[0]));
        for (String[] row : EVERYDAY) out.println(line("everyday", Pattern.compile(row[0]), row[1], List.of(row).subList(2, row.length)));

        for (int n = Integer.parseInt(words[1]); n > 0; n--) {
            StringBuilder text = new StringBuilder(pattern(0));
            while (oneIn(6)) text.insert(random.nextInt(text.length() + 1), any(NOISE));
            try {
                Pattern pattern = Pattern.compile(text.toString());
                int groups = pattern.matcher("").groupCount();
                String replacement = oneIn(4) ? any(REFERENCES) + any(REFERENCES) : "<$" + (groups == 0 ? 0 : 1 + random.nextInt(groups)) + ">";
                out.println(line("valid", pattern, replacement, texts(pattern)));
            } catch (PatternSyntaxException e) {
                out.println("invalid\t" + escaped(text.toString()) + "\tx");
            } catch (NullPointerException e) {
                // Java 17 compiles some malformed intersections, and fails when it matches them.
            }
        }
        out.flush();
    }
}

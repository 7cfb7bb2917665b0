"""What a search plays: the options of `ottla sim`, each with its share of the seeds."""

LONG = " --seconds 600"  # ten times the usual length

SIMULATOR = {
    "": 190,
    "--nodes 1": 120,
    "--nodes 1 --clusters 3": 20,
    "--tiering": 90,
    "--tiering --nodes 1": 70,
    "--links": 70,
    "--links --tiering": 30,
    "--files": 180,
    "--files --tiering": 50,
    "--restores": 126,
    "--slow": 30,
    LONG.strip(): 7,
    "--nodes 1" + LONG: 4,
    "--tiering" + LONG: 2,
    "--tiering --nodes 1" + LONG: 2,
    "--links" + LONG: 1,
    "--links --tiering" + LONG: 1,
    "--files" + LONG: 3,
    "--files --tiering" + LONG: 1,
    "--restores" + LONG: 3,
}

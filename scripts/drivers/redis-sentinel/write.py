"""The writer for redis-py; see writers.mjs."""
import itertools
import sys
import time

from redis import RedisError, Sentinel

client = Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]]).master_for("mymaster")
for number in itertools.count():
    try:
        client.set(f"redis-py:{number}", number)
        print(number, flush=True)
    except RedisError as error:
        print(error, file=sys.stderr, flush=True)
    time.sleep(0.05)

"""Shared by the tests in tests/clients, tests/compat and others."""

import os

# No test, and no process that it starts, finds a developer's account at Azure or Google, or asks their metadata services.
CLOUD_VARIABLES = ("AZURE_", "IDENTITY_ENDPOINT", "IDENTITY_HEADER", "GOOGLE_APPLICATION_", "GCE_METADATA_", "CLOUDSDK_", "STORAGE_EMULATOR_")
for variable in [name for name in os.environ if name.startswith(CLOUD_VARIABLES)]:
    del os.environ[variable]
os.environ.update(NO_GCE_CHECK="true", CLOUDSDK_CONFIG=os.devnull, AZURE_TOKEN_CREDENTIALS="EnvironmentCredential")

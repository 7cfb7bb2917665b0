import io.aiven.kafka.tieredstorage.storage.BytesRange;
import io.aiven.kafka.tieredstorage.storage.KeyNotFoundException;
import io.aiven.kafka.tieredstorage.storage.ObjectKey;
import io.aiven.kafka.tieredstorage.storage.StorageBackend;
import io.aiven.kafka.tieredstorage.storage.StorageBackendException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Map;

/** Keeps the objects of Aiven's plug-in in a folder. The plug-in decides their names and contents. */
public class FolderBackend implements StorageBackend {
    private Path root;

    @Override
    public void configure(Map<String, ?> settings) {
        root = Path.of(settings.get("root").toString());
    }

    @Override
    public long upload(InputStream content, ObjectKey key) throws StorageBackendException {
        Path path = root.resolve(key.value());
        try {
            Files.createDirectories(path.getParent());
            return Files.copy(content, path, StandardCopyOption.REPLACE_EXISTING);
        } catch (IOException e) {
            throw new StorageBackendException("writing " + path, e);
        }
    }

    @Override
    public InputStream fetch(ObjectKey key) throws StorageBackendException {
        try {
            return Files.newInputStream(root.resolve(key.value()));
        } catch (NoSuchFileException e) {
            throw new KeyNotFoundException(this, key, e);
        } catch (IOException e) {
            throw new StorageBackendException("opening " + key.value(), e);
        }
    }

    @Override
    public InputStream fetch(ObjectKey key, BytesRange range) throws StorageBackendException {
        if (range.isEmpty()) return InputStream.nullInputStream();

        try (InputStream all = fetch(key)) {
            all.skipNBytes(range.firstPosition());
            return new ByteArrayInputStream(all.readNBytes(range.size()));
        } catch (IOException e) {
            throw new StorageBackendException("reading " + key.value(), e);
        }
    }

    @Override
    public void delete(ObjectKey key) throws StorageBackendException {
        try {
            Files.deleteIfExists(root.resolve(key.value()));
        } catch (IOException e) {
            throw new StorageBackendException("deleting " + key.value(), e);
        }
    }
}
